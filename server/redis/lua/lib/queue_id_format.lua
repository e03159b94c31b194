-- The first part of the batch and deliver scripts: formats the ID of a new message.

-- CRC-32C, half a byte at a time; the state is not inverted.
local CRC = {
    [0] = 0x00000000, 0x105ec76f, 0x20bd8ede, 0x30e349b1, 0x417b1dbc, 0x5125dad3, 0x61c69362,
    0x7198540d, 0x82f63b78, 0x92a8fc17, 0xa24bb5a6, 0xb21572c9, 0xc38d26c4, 0xd3d3e1ab,
    0xe330a81a, 0xf36e6f75,
}
local bxor = bit.bxor
-- Reused by every id_format, and large enough never to grow.
local id_bytes = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}
local digits = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}

-- The text of a message's id: see core/api/delivery_id.h. Its number is the topic's, times
-- 2^40, plus the message's own, as a varint, which the two parts never leave as one number.
-- The first four arguments describe the beginning of the ID: see ENTER in arguments.def.
local function id_format(head, head_crc, bits, bit_count, topic_number, number)
    local bytes, count = id_bytes, 5
    local low, high = number, topic_number * 32 + math.floor(number / 2 ^ 35)
    for i = 1, 5 do
        bytes[i] = 128 + low % 128
        low = (low - low % 128) / 128
    end
    while high >= 128 do
        count = count + 1
        bytes[count] = 128 + high % 128
        high = (high - high % 128) / 128
    end
    count = count + 1
    bytes[count] = high
    -- Arithmetic is faster than a call of the bit library, whose results are signed.
    local crc = 0xffffffff - head_crc
    for i = 1, count do
        crc = bxor(crc, bytes[i]) % 2 ^ 32
        local nibble = crc % 16
        crc = bxor(CRC[nibble], (crc - nibble) / 16) % 2 ^ 32
        nibble = crc % 16
        crc = bxor(CRC[nibble], (crc - nibble) / 16)
    end
    crc = -1 - crc
    for i = count + 1, count + 3 do
        bytes[i] = crc % 256
        crc = (crc - bytes[i]) / 256
    end

    -- Base 32: a to z, then 2 to 7. A double holds eight digits at a time.
    local size, last = 0, count + 3
    for i = 1, last do
        bits, bit_count = bits * 256 + bytes[i], bit_count + 8
        if bit_count >= 40 or i == last then
            local spare = i == last and bit_count % -5 or bit_count % 5 -- negative: padding
            local scale, from = 2 ^ spare, size + 1
            local rest = bits % scale
            local value = (bits - rest) / scale
            size, bits, bit_count = size + (bit_count - spare) / 5, rest, spare
            for at = size, from, -1 do
                local digit = value % 32
                digits[at], value = digit + (digit < 26 and 97 or 24), (value - digit) / 32
            end
        end
    end
    return head .. string.char(unpack(digits, 1, size))
end
