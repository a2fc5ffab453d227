import { expect, onTestFinished, test, vi } from "vitest";
import { parseConnectOptions } from "../../../scripts/connect/cli.ts";

function parse(line: string, keys = "") {
  vi.stubEnv("RPC_KEYS", keys);
  onTestFinished(() => void vi.unstubAllEnvs());
  return parseConnectOptions(line.replaceAll(/https?:/g, "--rpc $&").split(" "));
}

test("keys stay out of the URLs that messages show, and are ignored without a placeholder", () => {
  const rpc = ["https://a.example/{key}", "https://b.example/?k={key}"];
  expect(parse(rpc.join(" "), "one, two")).toMatchObject({ rpc, rpcKeys: ["one", "two"] });
  expect(parse("https://a.example", "not/a/key").rpcKeys).toEqual([]);
});

test.each([
  ["https://{key}.example", "one", "entry 1 has misplaced braces"],
  ["https://a.example/{key}", "", "one for each {key} in --rpc, 1, got 0"],
  ["https://a.example/{key}", "../x", "expected keys of letters"],
  ["--cert a.pem", "", "expected --cert and --key together"],
  ["--namespace", "", "expected --attest with it"],
  ["--metrics --attest", "", "cannot be used with"],
  ["--metrics --own 8080", "", "cannot be used with --metrics"],
  [`--standby ${"5b".repeat(32)}`, "", "no effect without --strict"],
  ["--strict --standby 0x5b", "", "Expected a cluster's recipient"],
])("connect %s with the keys '%s' is refused", (line, keys, problem) => {
  expect(() => parse(line, keys)).toThrow(problem);
});

test("--strict, --attest and --cert reach the tunnel only if they are given", () => {
  expect(parse("https://a.example")).toMatchObject({ audit: null, attest: null, identity: null });
  expect(parse("--strict --attest --agent a.sock")).toMatchObject({
    audit: { record: expect.any(String) },
    attest: { agent: "a.sock" },
  });
  expect(parse("--cert a.pem --key b.pem").identity).toEqual({ cert: "a.pem", key: "b.pem" });
});
