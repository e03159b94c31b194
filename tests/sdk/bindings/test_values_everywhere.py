"""A value is the same at every door, whoever stored it."""

import json
import subprocess
import uuid

import msgpack
import pytest
from harness.paths import BUILD
from harness.rukun_cluster import JSON, MSGPACK, Cluster
from test_lua_layer import ENVIRONMENT, HERE

import rukun

TOOL = BUILD / 'clients' / 'cli' / 'rukun'
# As JSON: what text stands for is compared, so that 1 is not 1.0.
VALUES = [
    *('true', '0', '-1', '9223372036854775807', '-9223372036854775808', '9007199254740993'),
    *('1.0', '0.1', '-2.5', '1e+300', '0.30000000000000004', '1e-05', '123456789012345680.0'),
    *('""', '"1.10"', '"6063e25"', '"true"', '"Zoë 😀"', '"a\\u0000b"', '"\\"\\\\\\n"', '"\x7f"'),
    *('[]', '{}', '[[],{}]', '{"b":1,"a":[null,1.0,{"c":""}]}', '{"":0}', '{"1":"one"}'),
]


class Doors:
    """Each has `put_` and `get_`; texts with JSON go in and come out."""

    def __init__(self, node):
        self.node = node
        self.client = rukun.Client(node.rpc)

    def put_python(self, key, text):
        self.client.cache().put(key, json.loads(text))

    def get_python(self, key):
        return json.dumps(self.client.cache().get(key))

    def get_python_many(self, key):
        return json.dumps(self.client.cache().get_many([key])[key])

    def tool(self, *words):
        words = [TOOL, '--endpoints', self.node.rpc, 'cache', *words]
        return subprocess.run(words, check=True, capture_output=True, text=True).stdout

    def put_tool(self, key, text):
        self.tool('put', key, '--', text)

    def get_tool(self, key):
        return self.tool('get', key)

    def lua(self, **asked):
        words = ['lua5.4', HERE / 'values.lua', self.node.rpc]
        return subprocess.run(
            words, check=True, input=json.dumps(asked), stdout=-1, text=True, env=ENVIRONMENT
        ).stdout

    def put_lua(self, key, text):
        self.lua(key=key, value=json.loads(text))

    def get_lua(self, key):
        return self.lua(key=key)

    def get_lua_many(self, key):
        return self.lua(key=key, many=True)

    def post(self, operation, encoding, **fields):
        answer = self.node.post(f'/cache/{operation}', fields, encoding=encoding, accept=encoding)
        assert answer.status == 200, answer
        return answer.data

    def put_json(self, key, text):
        self.post('put', JSON, key=key, value=json.loads(text))

    def get_json(self, key):
        return json.dumps(self.post('get', JSON, key=key)['value'])

    def put_msgpack(self, key, text):
        self.post('put', MSGPACK, key=key, value=json.loads(text))

    def get_msgpack(self, key):
        return json.dumps(self.post('get', MSGPACK, key=key)['value'])

    def get_raw(self, key):
        return self.node.get(f'/raw/cache/-/{key}', accept=JSON).body


@pytest.fixture(scope='module')
def doors():
    with Cluster(size=1) as cluster:  # a client may see others' writes a little later on others
        made = Doors(cluster.wait_ready()['n1'])
        yield made
        made.client.close()


def same(text):
    return json.dumps(json.loads(text), sort_keys=True)


def which(kind):
    return [name for name in vars(Doors) if name.startswith(kind)]


@pytest.mark.parametrize('put', which('put_'))
def test_a_value_is_the_same_at_every_door(doors, put):
    texts = VALUES if put not in ('put_lua', 'put_tool') else VALUES[::3]  # a process for each
    for text in texts:
        key = uuid.uuid4().hex
        getattr(doors, put)(key, text)
        for get in which('get_'):
            if get in ('get_lua', 'get_lua_many', 'get_tool') and text not in VALUES[::4]:
                continue
            back = getattr(doors, get)(key)
            assert same(back) == same(text), (put, get)


def test_what_one_language_cannot_hold_is_named(doors):
    key, number = uuid.uuid4().hex, 2**64 - 1
    doors.put_json(key, f'{{"id":{number}}}')
    for get in which('get_'):
        back = getattr(doors, get)(key)
        if get.startswith('get_lua'):
            assert back.startswith('refused: ') and str(number) in back
        else:
            assert json.loads(back) == {'id': number}, get
    for operation, field in (('/cache/put', 'value'), ('/queue/publish', 'data')):
        answer = doors.node.post(operation, {'key': 'k', 'topic': 't', field: {'id': 2**64}})
        assert answer.status == 400
        assert f'{2**64} is an integer that does not fit in 64 bits' in answer['detail']


def test_digits_are_kept_at_every_door(doors):
    key = uuid.uuid4().hex
    text = '{"price":1.10,"hash":6063e25}'
    doors.put_tool(key, text)
    assert doors.get_tool(key) == text + '\n'
    assert doors.get_raw(key) == text.encode()
    answer = doors.node.post('/cache/get', {'key': key}, accept=JSON)
    assert text.encode() in answer.body
    assert doors.get_msgpack(key) == json.dumps({'price': 1.1, 'hash': 6063e25})
    assert doors.client.cache().get(key) == {'price': 1.1, 'hash': 6063e25}
    assert doors.client.cache().get_many([key]) == {key: {'price': 1.1, 'hash': 6063e25}}


def test_values_without_a_json_form(doors):
    key, value = uuid.uuid4().hex, {1: b'\xff'}
    packed = msgpack.packb({'key': key, 'value': value})
    answer = doors.node.request('POST', '/cache/put', packed, {'Content-Type': MSGPACK})
    assert answer.status == 200
    cache = doors.client.cache()
    cache.put(key + '-', 'text')
    assert cache.get(key) == value
    assert cache.get_many([key, key + '-', 'none']) == {key: value, key + '-': 'text'}


def test_a_batch_read_checks_its_keys(doors):
    cache, keys = doors.client.cache(), [uuid.uuid4().hex for _ in range(1000)]
    cache.put_many({key: [key] for key in keys[::7]})
    assert cache.get_many(keys) == {key: [key] for key in keys[::7]}
    assert cache.get_many([keys[0], keys[1], keys[0]]) == {keys[0]: [keys[0]]}
    assert cache.get_many(['more', *keys[::-1]]) == cache.get_many(keys)
    for wrong in ([1], ['a\0b'], [None], [''], ['k' * 513], [*keys, '']):
        with pytest.raises(rukun.Error) as before:
            doors.client.call('cache.get', keys=wrong)
        with pytest.raises(type(before.value)):
            cache.get_many(wrong)


def test_repeated_and_colliding_keys_of_a_document(doors):
    rows = [{f'{"long prefix " * 2}{i}': i, f'é{i % 3}': 0, str(i): {'': None}} for i in range(300)]
    doors.client.cache().put('rows', rows)
    assert doors.client.cache().get('rows') == rows == json.loads(doors.get_lua('rows'))
