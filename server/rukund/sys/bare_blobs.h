/* bare_blobs.h - keeps the headers of blobs that fill whole pages in a table.
 *
 * Values of 4, 8 or 16 KiB are common. With its header, such a value would fall into
 * jemalloc's next size class, which is a quarter larger. */
#ifndef RK_RUKUND_BARE_BLOBS_H
#define RK_RUKUND_BARE_BLOBS_H

/* Call it before the first blob exists. */
void rk_bare_blobs_enable(void);
#endif
