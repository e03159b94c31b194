/* Submits a job set without keys, and prints `created` and `total`. See ../stored.py. */
#include <rukun.h>
#include <stdio.h>

int main(void)
{
    const rukun_message jobs[] = {
        {"{\"b\":1.5}", 9, RUKUN_JSON}, {"\xff", 1, RUKUN_RAW}, {"\x07", 1, RUKUN_MSGPACK}};
    rukun_client *client = NULL;
    rukun_options options;
    rukun_jobset_info info;
    rukun_error err;
    rukun_error_init(&err);
    rukun_options_init(&options);
    options.deadline_ms = 120000;
    if (rukun_client_open(&client, &options, &err) != RUKUN_OK ||
        rukun_jobset_submit(client, "from c", "s", jobs, 3, NULL, &info, &err) != RUKUN_OK)
        return puts(err.message), 1;
    printf("%d %d\n", info.created, (int)info.total);
    rukun_client_close(client);
    return 0;
}
