import { expect, test } from "vitest";
import { chooseClientUrl } from "../../../../node/src/http/etcd/clientUrls.ts";

const published = [1, 2].map((number) => ({
  name: `node${number}`,
  endpoint: `http://127.0.0.1:808${number}`,
}));
const listUrls = (members: typeof published, host?: string) =>
  members.map(chooseClientUrl(members, host));

test.each(["node2:8080", "172.18.0.5:8080"])(
  "a container that calls %s gets the members' names",
  (host) => {
    expect(listUrls(published, host)).toEqual(["http://node1:8080", "http://node2:8080"]);
  },
);

test.each([
  undefined,
  "127.0.0.1:2379",
  "localhost:8080",
  "laptop.lan:8082",
  "proxy.example",
  "a b:1",
])("a client that calls %s gets the registered endpoints", (host) => {
  expect(listUrls(published, host)).toEqual(published.map(({ endpoint }) => endpoint));
});

test("members with public endpoints are always listed by those", () => {
  const members = [{ name: "node1", endpoint: "https://node.example" }];
  expect(listUrls(members, "node1:8080")).toEqual(["https://node.example"]);
});

test.each([
  ["localhost:2400", "localhost:2400"],
  ["[::1]:2400", "[::1]:2400"],
  ["etcd", "127.0.0.1:2379"],
  ["#initially=[127.0.0.1:2379]", "127.0.0.1:2379"],
  [undefined, "127.0.0.1:2379"],
])("a client that calls %s behind connect gets %s for every member", (host, address) => {
  const tunnel = { protocol: "h2", port: 2_379, hasNamespace: false } as const;
  const urls = published.map(chooseClientUrl(published, host, tunnel));
  expect(urls).toEqual([`http://${address}`, `http://${address}`]);
});
