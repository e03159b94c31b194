"""The same story as story.c and story.lua, line for line. Arguments: endpoints, a suffix for
names. Where it prints "now ..." it waits for a line on stdin: the test has done that."""

import sys
import threading

import rukun

endpoints, suffix = sys.argv[1:]
client = rukun.Client(endpoints, name="story", session_ttl=20)


def until(what):
    print("now", what, flush=True)
    sys.stdin.readline()


# A semaphore: two have it together, a third when one of them gives it back.
permit = client.semaphore("permits/" + suffix, 2, wait=5).acquire()
other = client.semaphore("permits/" + suffix, 2, wait=5).acquire()
try:
    client.semaphore("permits/" + suffix, 2, wait=0).acquire()
except rukun.Error as error:
    print("third permit:", error.code)
permit.release()
permit = client.semaphore("permits/" + suffix, 2, wait=5).acquire()
print("after a release:", permit.state)

# Several locks at once, one of them shared, under one fence.
both = client.locks("b/" + suffix, "a/" + suffix, shared=["c/" + suffix], wait=5).acquire()
try:
    client.lock("a/" + suffix, wait=0).acquire()
except rukun.Error as error:
    print("one of them:", error.code)
reader = client.lock("c/" + suffix, wait=0, shared=True).acquire()
print("the shared one:", reader.state)
both.release()
print("all are free:", client.lock("a/" + suffix, wait=0).acquire().state)

# A thread takes again what it holds.
outer = client.lock("again/" + suffix, wait=5, reentrant=True).acquire()
inner = client.lock("again/" + suffix, wait=5, reentrant=True).acquire()
outer.release()
try:
    client.lock("again/" + suffix, wait=0).acquire()
except rukun.Error as error:
    print("released once:", error.code)
inner.release()
print("released twice:", client.lock("again/" + suffix, wait=0).acquire().state)

# A lease of its own is longer when that is asked for.
leased = client.lock("leased/" + suffix, wait=5, lease=2).acquire()
leased.extend(60)
print("extended:", "yes" if leased.left > 30 else "no")

# The holder hears that its lock was taken away.
heard = threading.Event()
lock = client.lock("broken/" + suffix, wait=5, on_lost=lambda lost: heard.set()).acquire()
client.call("lock.break", resource="broken/" + suffix)
print("lost:", "told" if heard.wait(10) else "not told", lock.state)

# A shared lock becomes exclusive when the other reader is gone; of two who want it so one fails.
first = client.lock("up/" + suffix, wait=5, shared=True).acquire()
second = client.lock("up/" + suffix, wait=5, shared=True).acquire()
before = first.fence
try:
    first.upgrade(wait=0.1)
except rukun.Error as error:
    print("two readers:", error.code, first.state)
second.release()
first.upgrade(wait=5)
print("alone:", "a new fence" if first.fence > before else "the old fence")
first.release()

# A message with headers, a unique key and a fence; it is released, and rejected with a reason.
queue = client.queue("jobs/" + suffix)
first_id = queue.publish(1, headers={"trace": "ab"}, unique="one", fence=before)
print("unique:", "same" if queue.publish(2, unique="one") == first_id else "other")
try:
    queue.publish(3, fence=before - 1)
except rukun.Error as error:
    print("old fence:", error.code)
(job,) = queue.take(wait=5)
job.release()
(job,) = queue.take(wait=5)
print("headers:", job.headers["trace"])
job.reject("no such address")
print("delivered:", client.call("queue.stats", topic="jobs/" + suffix)["dead"], "dead")

# An election, and a hand-over to one who came late.
election = client.election("boss/" + suffix)
lead = election.campaign("one", wait=5)
print("leader:", election.leader()[0])
try:
    lead.resign("nobody")
except rukun.Error as error:
    print("no heir:", error.code, lead.state)
lead.resign()
print("resigned:", lead.state)

# The leader stands still: the others go on without it.
until("freeze the leader")
print("while it stands still:", client.lock("else/" + suffix, wait=5).acquire().state)
until("let it go on")

# The leader is killed: who holds a lock keeps it, under the same fence.
lock = client.lock("kept/" + suffix, wait=5).acquire()
until("kill the leader")
try:
    client.lock("kept/" + suffix, wait=0).acquire()
except rukun.Error as error:
    print("after the leader's end:", error.code, lock.state)
lock.release()
print("released:", lock.state)
client.close()
