/* bytes.i - operations on bytes that would be slow or inexact in Lua. */

%{
#include <openssl/evp.h>
#include <openssl/sha.h>

/* sha256(bytes) -> 64 hex digits */
static int sha256(lua_State *L)
{
    size_t size = 0;
    const char *data = luaL_checklstring(L, 1, &size);
    unsigned char hash[SHA256_DIGEST_LENGTH];
    char text[2 * sizeof(hash)];
    if (SHA256((const unsigned char *)data, size, hash) == NULL)
        return luaL_error(L, "cannot compute SHA-256");
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = "0123456789abcdef"[hash[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    lua_pushlstring(L, text, sizeof(text));
    return 1;
}

/* float_bits(number) -> the 16 hex digits of its IEEE 754 form */
static int float_bits(lua_State *L)
{
    double real = luaL_checknumber(L, 1);
    uint64_t bits;
    char text[17];
    memcpy(&bits, &real, sizeof(bits));
    (void)snprintf(text, sizeof(text), "%016" PRIx64, bits);
    lua_pushstring(L, text);
    return 1;
}

static const unsigned char *bytes_take(lua_State *L, size_t *size)
{
    const char *data = luaL_checklstring(L, 1, size);
    luaL_argcheck(L, *size < INT_MAX / 2, 1, "too long");
    return (const unsigned char *)data;
}

static int encode_base64(lua_State *L)
{
    size_t size = 0;
    const unsigned char *data = bytes_take(L, &size);
    unsigned char *text = memory_push(L, size / 3 * 4 + 5);
    lua_pushlstring(L, (const char *)text, (size_t)EVP_EncodeBlock(text, data, (int)size));
    return 1;
}

/* Takes padded base64 from a node. OpenSSL decodes the padding as zero bytes. */
static int decode_base64(lua_State *L)
{
    size_t size = 0;
    const unsigned char *text = bytes_take(L, &size);
    unsigned char *data = memory_push(L, size + 1);
    int count = EVP_DecodeBlock(data, text, (int)size);
    if (count < 0) return luaL_error(L, "invalid base64");
    for (; size > 0 && count > 0 && text[size - 1] == '='; size--)
        count--;
    lua_pushlstring(L, (const char *)data, (size_t)count);
    return 1;
}
%}

%native(sha256) int sha256(lua_State *L);
%native(float_bits) int float_bits(lua_State *L);
%native(encode_base64) int encode_base64(lua_State *L);
%native(decode_base64) int decode_base64(lua_State *L);
