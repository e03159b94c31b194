-- The Lua producer and worker of tests/bench/jobs, which describes the arguments.

local queue = assert(require("rukun").connect()):queue("jobs")
io.stdout:setvbuf("line")
if arg[1] == "work" then
    assert(queue:run(function(job)
        if job.data.mark then print() end
    end))
end
for line in io.lines() do
    local count = tonumber(line)
    for i = 1, count do assert(queue:publish({ text = arg[2], mark = i == 1 or i == count })) end
    print()
end
