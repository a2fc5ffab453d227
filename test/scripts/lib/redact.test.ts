import { expect, test } from "vitest";
import { createRedactor } from "../../../scripts/lib/redact.ts";

const key = "0123456789abcdef";

test.each<readonly [args: readonly string[], shown: string]>([
  [["--user", "root:a"], "--user root:…"],
  [["--url=http://ops:a@b@host"], "--url=http://ops:…@host"],
  [["--url", "ops:a/b@host"], "--url ops:…@host"],
  [["--url", "http://ops:123/b@host"], "--url http://ops:…@host"],
  [["--cluster", "http://a:b@one,http://c:d@two"], "--cluster http://a:…@one,http://c:…@two"],
  [["--rpc", `wss://a-long-host.example/v2/${key}`], "--rpc wss://a-long-host.example/v2/…"],
  [[`RPC_URLS=https://a/{key},https://b/?key=${key}`], "RPC_URLS=https://a/{key},https://b/?key=…"],
  [["DATABASE_URL=postgres://postgres:postgres@db/x"], "DATABASE_URL=postgres://postgres:…@db/x"],
  [["DATABASE_URL=postgres:///x?password=a"], "DATABASE_URL=postgres:///x?password=…"],
  [["ROOT_PASSWORD=plain", "RPC_KEYS=a,b"], "ROOT_PASSWORD=… RPC_KEYS=…"],
  [["--account", `0x${"ab".repeat(32)}`], "--account 0x…"],
  [["-i", "AGE-SECRET-KEY-1QQQQQQQQQQQQQQQ"], "-i AGE-SECRET-KEY-…"],
])("the secret in %j is removed", (args, shown) => {
  expect(createRedactor(args, {})(args.join(" "))).toBe(shown);
});

test("a password is also removed as a URL parser spells it", () => {
  const url = "http://ops:a b@host/";
  expect(createRedactor([url], {})(new URL(url).href)).toBe("http://ops:…@host/");
});

test.each(["PHALA_CLOUD_API_KEY", "DSTACK_VMM_TOKEN", "ETCDCTL_PASSWORD", "RPC_KEYS"])(
  "the value of %s is removed wherever it stands",
  (name) => expect(createRedactor([], { [name]: key })(`bad key ${key}.`)).toBe("bad key …."),
);

test("text that is no secret stays as it is", () => {
  const args = [
    ...[`nginx:1.2@sha256:${key}`, `http://host:8080/@cluster/${key}`, "ROOT_PASSWORD=none"],
    ...["--password-file", "/home/operator/password", "--user", "root"],
  ];
  const environment = { DATABASE_PASSWORD: "root", ETH_PASSWORD: "/home/operator/password" };
  expect(createRedactor(args, environment)(args.join(" "))).toBe(args.join(" "));
});

test("another program's variables do not change the output", () => {
  const environment = {
    GRAFANA_PASSWORD: "dstack-cluster",
    GOOGLE_APPLICATION_CREDENTIALS: "/home/operator",
    RPC_PASSWORD: "confirmations",
    SHOP_RPC_URL: "https://rpc.example/dstack-cluster",
    CACHE_URL: "redis://me:confirmations@cache",
  };
  const text = "dstack-cluster in /home/operator waits for confirmations";
  expect(createRedactor([], environment)(text)).toBe(text);
});

test.each([["--secret", "API_KEY"], ["--env=API_KEY"]])(
  "a variable that the option %s names is removed",
  (...args) => expect(createRedactor(args, { API_KEY: key })(key)).toBe("…"),
);
