"""The main job in Python: a lock, a message and a cache entry."""

import rukun

with rukun.Client(deadline=20) as client:
    with client.lock("installed", wait=5) as lock:
        assert lock.fence > 0
    client.queue("python").publish({"to": "you"})
    (job,) = client.queue("python").take(wait=5)
    assert job.data == {"to": "you"}
    job.ack()
    client.cache().put("python", 1)
    assert client.cache().get("python") == 1
print("python done")
