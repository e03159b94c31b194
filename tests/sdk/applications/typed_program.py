"""An application for mypy, which must report the marked lines and no others. It is never run."""

import dataclasses

import rukun
import rukun.aio
from rukun.worker import Worker


@dataclasses.dataclass
class Order:
    id: int


@dataclasses.dataclass
class Invoice:
    total: int


app = Worker()
bill = rukun.Task("bills", Order, result=Invoice)
mail = rukun.Task("mail", Invoice)

total: int = bill.publish(app.client, Order(1), delay=5).result().total
bill.publish(app.client, Invoice(1))  # wrong
bill.publish(app.client, {"id": 1})  # wrong
bill.message(Invoice(1))  # wrong
order: Order = bill.publish(app.client, Order(1)).result()  # wrong


async def main() -> int:
    await bill.publish(app.aio, Invoice(1))  # wrong
    return (await (await bill.publish(app.aio, Order(1))).result()).total


@app.handler(bill, retries=3)
def good(job: rukun.Job[Order]) -> Invoice:
    print(job.data.total)  # wrong
    return Invoice(job.data.id)


@app.handler(bill)
async def good_async(job: rukun.aio.Job[Order]) -> Invoice:
    return Invoice(job.data.id)


@app.handler(mail)
def follow_up(job: rukun.Job[Invoice]) -> rukun.Message:
    return bill.message(Order(1))


@app.handler(mail)
async def nothing(job: rukun.aio.Job[Invoice]) -> None:
    pass


@app.handler(bill)  # wrong
def other_payload(job: rukun.Job[Invoice]) -> Invoice:
    return job.data


@app.handler(bill)  # wrong
def other_result(job: rukun.Job[Order]) -> Order:
    return job.data


@app.handler(bill)  # wrong
async def no_result(job: rukun.aio.Job[Order]) -> None:
    pass


@app.handler(mail)  # wrong
def needless_result(job: rukun.Job[Invoice]) -> Invoice:
    return job.data
