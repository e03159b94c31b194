"""Checks of the SDK that need FastAPI or Pydantic: fastapi_checks.py FUNCTION."""

import asyncio
import datetime
import json
import sys
import uuid

import httpx
import pydantic
import rukun
from fastapi import Depends, FastAPI


def locks_in_dependencies():
    """Dependencies start and end on arbitrary pool threads, and share their lock objects."""
    app, client, inside = FastAPI(), rukun.Client(), set()
    locks = [client.lock(f"orders/{number}", wait=30, reentrant=number == 0)
             for number in range(3)]

    def order_lock(number: int):
        with locks[number] as lock:
            fence = lock.fence
            yield
            assert lock.fence == fence

    @app.get("/orders/{number}", dependencies=[Depends(order_lock)])
    async def order(number: int):
        assert number not in inside
        inside.add(number)
        await asyncio.sleep(0.01)
        inside.remove(number)

    async def visit(web, visitor):
        for step in range(15):
            (await web.get(f"/orders/{(visitor * step + visitor) % 3}")).raise_for_status()

    async def main():
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app),
                                     base_url="http://shop.test") as web:
            await asyncio.gather(*(visit(web, visitor) for visitor in range(8)))
    asyncio.run(main())


def pydantic_models():
    class Customer(pydantic.BaseModel, strict=True):
        id: uuid.UUID = pydantic.Field(serialization_alias="customerId")

    class Order(pydantic.BaseModel):
        customer: Customer
        placed: datetime.datetime = pydantic.Field(alias="placedAt")
        notes: dict

    serializer = rukun.TypedSerializer(Order)
    order = Order(customer=Customer(id=uuid.uuid4()), placedAt=datetime.datetime(2030, 1, 2),
                  notes={"$rukun": "UUID", "value": "not a tag"})
    assert json.dumps(serializer.encode(order)).count("2030-01-02T00:00:00") == 1
    with rukun.Client(serializer=serializer) as client:
        client.cache().put("order", [order])
        assert client.cache().get("order") == [order]


def pydantic_arguments():
    """What a model's JSON form masks or omits still distinguishes calls."""
    class Login(pydantic.BaseModel):
        password: pydantic.SecretStr
        tenant: str = pydantic.Field(exclude=True)

    with rukun.Client(serializer=rukun.TypedSerializer(Login)) as client:
        @client.cache().memoize(60)
        def check(logins):
            return logins[0].password.get_secret_value() + logins[0].tenant

        for password, tenant in "ax", "bx", "ay":
            assert check([Login(password=password, tenant=tenant)]) == password + tenant
        assert check.forget([Login(password="a", tenant="x")])


globals()[sys.argv[1]]()
print("done")
