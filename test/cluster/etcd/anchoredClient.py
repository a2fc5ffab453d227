"""Sends anchored calls with grpcio, and prints each one's status with its confirmation."""
import json
import sys

import etcd3
from etcd3 import etcdrpc as rpc

client = etcd3.client("127.0.0.1", int(sys.argv[1]))
kv = client.kvstub
key = b"/anchored"


def start(method, request):
    return method.future(request, metadata=[("anchored", "0")])


def finish(call):
    return f"{call.code().name} {dict(call.initial_metadata()).get('anchored')}"


put = rpc.PutRequest(key=key, value=b"1")
puts = [start(kv.Put, put) for _ in range(100)]
print(json.dumps({
    "puts": [finish(call) for call in puts],
    "range": finish(start(kv.Range, rpc.RangeRequest(key=key))),
    "txn": finish(start(kv.Txn, rpc.TxnRequest(success=[rpc.RequestOp(request_put=put)]))),
    "delete": finish(start(kv.DeleteRange, rpc.DeleteRangeRequest(key=key))),
    "unknownLease": finish(start(kv.Put, rpc.PutRequest(key=key, lease=5))),
    "grant": finish(start(client.leasestub.LeaseGrant, rpc.LeaseGrantRequest(TTL=60))),
}))
