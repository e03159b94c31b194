/* Encodes the handshake of a peer connection, and applies the host's verdict on it.
 *
 * A node has connections with only one process per name, in both directions. Otherwise it
 * could send to an original and receive from its copy. See host/hello.h. */
#include "host/claims.h"
#include "rukund/peer/peers_internal.h"

enum { CLAIM_SIZE = 16 };

static uint64_t own_process(const struct rk_peers *peers)
{
    rk_reactor_touch(peers->services->reactor);
    return rk_host_process_id(peers->services->host);
}

static void send_frame(struct rk_stream *stream, struct rk_buf *payload)
{
    rk_peer_frame(&stream->out, rk_buf_slice(payload));
    rk_buf_fini(payload);
    rk_stream_touch(stream);
}

void rk_peer_hello_send(struct peer_out *out)
{
    const struct rk_config *config = out->peers->services->config;
    struct rk_buf hello;
    rk_buf_init(&hello);
    rk_buf_u32(&hello, PEER_MAGIC);
    rk_buf_u8(&hello, PEER_VERSION);
    rk_buf_u8(&hello, (uint8_t)out->link);
    rk_buf_blob(&hello, rk_slice_of_string(config->cluster));
    rk_buf_blob(&hello, rk_slice_of_string(config->name));
    rk_buf_blob(&hello, rk_slice_of_string(out->node.name));
    rk_buf_blob(&hello, rk_slice_of_string(config->engine));
    rk_host_claim_encode(out->peers->services->host, out->node.name, &hello);
    rk_buf_u64(&hello, own_process(out->peers));
    send_frame(&out->stream, &hello);
    out->hello = (struct rk_host_hello){.name = out->node.name, .is_dialed = true};
}

uint64_t rk_peer_hello_process(struct rk_slice tail)
{
    return tail.size >= CLAIM_SIZE + sizeof(uint64_t) ? rk_take_u64(tail.data + CLAIM_SIZE)
                                                      : 0;
}

void rk_peer_response_send(struct peer_in *in, enum peer_code code, const char *text)
{
    struct rk_buf payload;
    rk_buf_init(&payload);
    rk_buf_u8(&payload, (uint8_t)code);
    rk_buf_blob(&payload, rk_slice_of_string(text));
    if (in->hello.process != 0) rk_buf_u64(&payload, own_process(in->peers));
    if (code == PEER_DUPLICATE)
        rk_host_duplicate_encode(in->peers->services->host, in->name, &payload);
    send_frame(&in->stream, &payload);
}

bool rk_peer_response_decode(struct peer_response *out, struct rk_slice payload)
{
    struct rk_reader reader;
    rk_reader_init(&reader, payload);
    out->code = rk_read_u8(&reader);
    out->text = rk_read_blob(&reader);
    out->process = rk_reader_left(&reader) > 0 ? rk_read_u64(&reader) : 0;
    out->evidence = rk_slice_of(reader.at, rk_reader_left(&reader));
    return !reader.is_failed;
}

static bool is_rival(const struct rk_host_hello *other, const struct rk_host_hello *hello)
{
    return other->process != hello->process && strcmp(other->name, hello->name) == 0;
}

static struct peer_in *find_rival(struct rk_peers *peers, const struct rk_host_hello *hello)
{
    rk_list_each (link, &peers->incoming) {
        struct peer_in *in = RK_CONTAINER(link, struct peer_in, link_in);
        if (in->state == IN_ACCEPTED && is_rival(&in->hello, hello)) return in;
    }
    return NULL;
}

enum rk_hello_verdict rk_peer_judge(struct rk_peers *peers, struct rk_host_hello *hello)
{
    rk_reactor_touch(peers->services->reactor);
    hello->has_rival = find_rival(peers, hello) != NULL;
    enum rk_hello_verdict verdict = rk_host_hello_judge(peers->services->host, hello);
    if (verdict != RK_HELLO_ACCEPTED) return verdict;
    for (struct peer_in *in; (in = find_rival(peers, hello)) != NULL;)
        rk_peer_in_close(in);
    rk_list_each (link, &peers->outs) {
        struct peer_out *out = RK_CONTAINER(link, struct peer_out, link_out);
        if (out->state == OUT_UP && is_rival(&out->hello, hello))
            rk_peer_out_end(out, "another process has taken the peer's place");
    }
    return verdict;
}
