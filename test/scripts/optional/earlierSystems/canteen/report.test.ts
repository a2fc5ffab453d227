import { expect, test } from "vitest";
import {
  buildReport,
  fetchReport,
} from "../../../../../scripts/optional/earlierSystems/canteen/report.ts";

const [anna, bert] = [`0x${"aa".repeat(20)}`, `0x${"bb".repeat(20)}`] as const;
const replica = { image: "web", member: anna, wanted: true, state: "healthy" };

test("deployments of one image are added up, and only healthy replicas count as deployed", () => {
  const starting = { ...replica, member: bert, state: "starting" };
  const deployments = [
    { image: "db", requested: 1, replicas: [] },
    { image: "web", requested: 2, replicas: [replica, starting] },
    { image: "web", requested: 1, replicas: [replica] },
  ];
  expect(buildReport(deployments, new Map())).toEqual({
    images: [
      { name: "db", requested: 1, healthy: 0 },
      { name: "web", requested: 3, healthy: 2 },
    ],
    hosts: [
      { wallet: anna, encryptedMemory: "0x", containers: [1, 1] },
      { wallet: bert, encryptedMemory: "0x", containers: [1] },
    ],
  });
});

test.each([{ state: "lost" }, { state: "silent" }, { state: "exited" }, { wanted: false }])(
  "a replica with %j is not listed as a container",
  (change) => {
    const deployment = { image: "web", requested: 1, replicas: [{ ...replica, ...change }] };
    expect(buildReport([deployment], new Map())).toEqual({
      images: [{ name: "web", requested: 1, healthy: 0 }],
      hosts: [],
    });
  },
);

test("during an update a replica is listed with the image that it runs, and sealed memory stays sealed", async () => {
  const ciphertext = `02${"cd".repeat(32)}`.repeat(2);
  const row = { sealed: { cpu: `03${"ef".repeat(32)}`.repeat(2), memoryMb: ciphertext } };
  const replicas = [{ ...replica, generation: 1 }];
  const responses: Record<string, object> = {
    "GET /api/v1/deployments": [
      { name: "web", spec: { image: "web:2", replicas: 1 }, generation: 2, replicas },
    ],
    "GET /api/v1/deployments/:name/versions": [{ generation: 1, spec: { image: "web:1" } }],
    "GET /api/v1/machines": [{ member: bert, sealed: true }],
    "POST /v3/kv/range": { kvs: [{ value: btoa(JSON.stringify(row)) }] },
  };
  const client = {
    call: async (route: string, ..._: readonly unknown[]) => responses[route] as never,
  };
  expect(await fetchReport(client, client)).toEqual({
    images: [
      { name: "web:2", requested: 1, healthy: 0 },
      { name: "web:1", requested: 0, healthy: 1 },
    ],
    hosts: [
      { wallet: bert, encryptedMemory: `0x${ciphertext}`, containers: [] },
      { wallet: anna, encryptedMemory: "0x", containers: [1] },
    ],
  });
});
