import { expect, test } from "vitest";
import {
  canceled,
  countCall,
  initializeCallMetrics,
} from "../../../../node/src/http/etcd/callMetrics.ts";
import { createMetrics } from "../../../../node/src/telemetry/metrics.ts";

const put = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put"';
const watch = 'grpc_type="bidi_stream",grpc_service="etcdserverpb.Watch",grpc_method="Watch"';

test("a call is counted when it starts and once when it ends, as in etcd", () => {
  const metrics = createMetrics();
  const ended = countCall(metrics, "etcdserverpb.KV/Put");
  expect(metrics.render()).toContain(`\ngrpc_server_started_total{${put}} 1\n`);
  expect(metrics.render()).not.toContain("\ngrpc_server_handled_total{");
  ended(14);
  ended(canceled);
  expect(metrics.render()).toContain(
    `\ngrpc_server_handled_total{${put},grpc_code="Unavailable"} 1\n`,
  );
  expect(metrics.render()).not.toContain('grpc_code="Canceled"');
  expect(metrics.render()).toContain(`\ngrpc_server_handling_seconds_count{${put}} 1\n`);
});

test("the started and handled metrics exist before the first call", () => {
  const metrics = createMetrics();
  initializeCallMetrics(metrics);
  expect(metrics.render()).toContain(`\ngrpc_server_started_total{${watch}} 0\n`);
  expect(metrics.render()).toContain(`\ngrpc_server_handled_total{${watch},grpc_code="OK"} 0\n`);
});

test("unknown methods create no metrics", () => {
  const metrics = createMetrics();
  const before = metrics.render().match(/^grpc_/gm);
  countCall(metrics, "etcdserverpb.KV/Nonsense")(12);
  expect(metrics.render().match(/^grpc_/gm)).toEqual(before);
});
