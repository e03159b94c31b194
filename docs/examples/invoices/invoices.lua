-- Prices the rows of an invoice as jobs, and prints their sum. See README.md.
local client <close> = assert(require("rukun").connect())
local queue = client:queue("rows")

local price = client:cache("prices"):memoize(function(product)
    return 100 * product
end, { name = "price", ttl = 60 })

local function summarize(invoice)
    local total = 0
    for _, row in ipairs(assert(queue:jobset(invoice):results({ state = "done" }))) do
        total = total + row.result
    end
    io.stderr:write(invoice, ": total ", total, "\n")
end

if arg[1] then
    local rows = {}
    for i = 1, 1000 do rows[i] = (i - 1) % 5 + 1 end
    local summary = { topic = "rows", data = arg[1], raw = true }
    local _ <close> = assert(client:lock("invoices"))
    assert(queue:jobset(arg[1]):submit(rows, { on_complete = summary }))
end

-- An error, or nil and a message, retries the job. SIGTERM ends the run after the current job.
assert(queue:run(function(job)
    if not job.jobset then return summarize(job.data) end
    return job:ack(assert(price(job.data)))
end))
