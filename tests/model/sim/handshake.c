/* The handshake of a simulated connection: the counterpart of rukund/peer/handshake.c. */
#include "sim.h"

static bool is_with_rival(const struct sim_conn *conn, const struct rk_host_hello *known,
                          const struct rk_host_hello *hello)
{
    return conn->state == CONN_UP && known->process != hello->process;
}

/* Finds the connections that other processes with the peer's name have opened. */
static bool visit_rivals(struct sim_node *node, const struct sim_node *peer,
                         const struct rk_host_hello *hello, bool closes)
{
    struct sim *sim = node->sim;
    bool has_rival = sim->now_us < node->lingers_us[peer->member];
    if (closes) node->lingers_us[peer->member] = 0;
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        if (sim->nodes[i].member != peer->member) continue;
        for (uint32_t link = 0; link < RK_LINK_COUNT; link++) {
            struct sim_conn *conn = &sim->conns[i][node->member][link];
            if (conn->to != node->at || conn->receiver_from > conn->epoch ||
                !is_with_rival(conn, &conn->hello, hello))
                continue;
            has_rival = true;
            if (closes) sim_net_reset(sim, conn, sim->config.net_min_us);
        }
    }
    return has_rival;
}

static enum rk_hello_verdict judge(struct sim_node *node, const struct sim_node *peer,
                                   struct rk_host_hello *hello)
{
    struct sim *sim = node->sim;
    uint64_t process = rk_host_process_id(peer->host);
    if (process != hello->process) hello->challenge = 0;
    hello->name = peer->name;
    hello->process = process;
    hello->has_rival = visit_rivals(node, peer, hello, false);
    enum rk_hello_verdict verdict = rk_host_hello_judge(node->host, hello);
    if (verdict != RK_HELLO_ACCEPTED) return verdict;
    (void)visit_rivals(node, peer, hello, true);
    for (uint32_t link = 0; link < RK_LINK_COUNT; link++) {
        struct sim_conn *conn = &sim->conns[node->at][peer->member][link];
        if (is_with_rival(conn, &conn->response, hello)) sim_net_close(sim, conn);
    }
    return verdict;
}

enum sim_handshake sim_handshake(struct sim *sim, struct sim_conn *conn)
{
    struct sim_node *from = &sim->nodes[conn->from], *to = &sim->nodes[conn->to];
    if (!sim_node_is_up(from)) return SIM_GIVEN_UP;
    sim_node_touch(to);
    sim_node_touch(from);
    if (!sim_node_is_up(from) || !sim_node_is_up(to)) return SIM_GIVEN_UP;
    /* The receiver of a restarted attempt has never seen its challenge. */
    if (conn->response.process != rk_host_process_id(to->host)) conn->hello.challenge = 0;
    enum rk_hello_verdict verdict = judge(to, from, &conn->hello);
    conn->response.is_dialed = true;
    if (verdict != RK_HELLO_DUPLICATE) {
        bool is_incumbent = judge(from, to, &conn->response) == RK_HELLO_ACCEPTED;
        if (verdict == RK_HELLO_PENDING) return SIM_WAITING;
        return is_incumbent ? SIM_CONNECTED : SIM_GIVEN_UP;
    }
    struct rk_buf evidence;
    rk_buf_init(&evidence);
    rk_host_duplicate_encode(to->host, from->name, &evidence);
    rk_host_duplicate_receive(from->host, &conn->response, rk_buf_slice(&evidence));
    rk_buf_fini(&evidence);
    return SIM_REJECTED;
}
