"""A worker whose debounced parents wait for their pages, and then append a line to a file."""

import random
import sys
import time

from rukun.worker import Worker

app = Worker(visibility=3)


@app.handler("documents")
def index_document(job):
    name, revision = job.data
    pages = app.client.queue("pages").jobset(job.message_id)
    pages.submit([[revision, number] for number in range(3)])
    job.wait_for(pages)
    revisions = {page.result for page in pages.results()}
    with open(sys.argv[1], "a") as index:
        index.write(f"{name} {' '.join(map(str, revisions))}\n")


@app.handler("pages")
def index_page(job):
    time.sleep(random.uniform(0, 0.2))
    job.ack(job.data[0])


app.run()
