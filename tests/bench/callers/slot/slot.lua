-- The Lua worker of tests/bench/commits.

local client, topics = assert(require("rukun").connect()), {}
for topic in os.getenv("TOPICS"):gmatch("[^,]+") do topics[#topics + 1] = topic end
local source = topics[2] and client:queues(topics, { order = os.getenv("ORDER") }) or
    client:queue(topics[1])
local seconds = tonumber(os.getenv("HANDLER_MS")) / 1000

io.stdout:setvbuf("line")
assert(source:run(function()
    local ends_at = os.clock() + seconds -- Lua cannot sleep
    repeat until os.clock() >= ends_at
    print("mark")
end))
