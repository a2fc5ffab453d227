/** The URLs at which a node reaches the chain: what is wrong with an entry, and how a key can change one. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { readConfig } from "../../../node/src/config/config.ts";
import { configProblems, parseTestConfig, requiredVariables } from "./support.ts";

const misplaced =
  "misplaced braces; expected {key} as a whole segment of the path or a whole value of the query";

test.each([
  ['"https://a/hunter2,https://b"', 1, "has a quotation mark around it; expected none"],
  ["https://a,", 2, "is empty; expected a URL before and after each comma"],
  ["https://a,wss://hunter2", 2, "is a WebSocket URL; expected http:// or https://"],
  ["a.example/hunter2", 1, "does not begin with http:// or https://"],
  ["ftp://hunter2", 1, "does not begin with http:// or https://"],
  ["https:///hunter2", 1, "does not begin with http:// or https://"],
  ["https://a,https://hunter2:99999", 2, "has an invalid host or port"],
  ["https://{key}/a", 1, `has ${misplaced}`],
  ["https://a:1@{key}", 1, `has ${misplaced}`],
  ["https://{key}:hunter2@a", 1, `has ${misplaced}`],
  ["https://a/v{key}", 1, `has ${misplaced}`],
  ["https://a/%2{key}", 1, `has ${misplaced}`],
  ["https://a/{key}x", 1, `has ${misplaced}`],
  ["https://a/#/{key}", 1, `has ${misplaced}`],
  ["https://a/{KEY}", 1, `has ${misplaced}`],
])("RPC_URLS=%s is refused: entry %i %s", (urls, entry, problem) => {
  const problems = configProblems({ RPC_URLS: urls });
  expect(problems[0]).toBe(`RPC_URLS: entry ${entry} ${problem}`);
  expect(problems.join()).not.toContain("hunter2");
});

test("every invalid entry is reported", () => {
  expect(configProblems({ RPC_URLS: "a,https://b,ws://c" })).toEqual([
    "RPC_URLS: entry 1 does not begin with http:// or https://",
    "RPC_URLS: entry 3 is a WebSocket URL; expected http:// or https://",
  ]);
});

test.each([
  ["https://a", "https://a/"],
  ["https://a", "HTTPS://A:443"],
  ["https://a", "https://user:password@a."],
  ["https://a/one", "https://a/two"],
  ["https://a", "https://a:8443"],
  ["https://10.0.0.1", "https://0xa.1"],
  ["http://127.0.0.1:8545", "http://localhost:8545/"],
  ["http://127.0.0.1:8545", "http://[::1]:8545"],
  ["http://127.0.0.1:80", "http://[::ffff:127.0.0.1]"],
])("RPC_URLS may not list the same host twice, however it is spelled: %s and %s", (one, other) => {
  expect(configProblems({ RPC_URLS: `https://z,${one},${other}` })).toEqual([
    "RPC_URLS: entry 3 has the same host as entry 2; expected a different host for each entry",
  ]);
});

test("different loopback ports count as different endpoints", () => {
  const urls = ["http://127.0.0.1:1", "http://127.0.0.1:2", "http://localhost:3"];
  expect(parseTestConfig({ RPC_URLS: urls.join() }).rpcUrls).toEqual(urls);
});

test("plain http to another machine needs RPC_PLAINTEXT=allowed", () => {
  const RPC_URLS = "http://127.0.0.1:1,http://chain:8545";
  expect(configProblems({ RPC_URLS })).toEqual([
    "RPC_URLS: entry 2 is plain http to another machine; expected https, or RPC_PLAINTEXT=allowed",
  ]);
  expect(parseTestConfig({ RPC_URLS, RPC_PLAINTEXT: "allowed" }).rpcUrls).toHaveLength(2);
});

test.each([
  ["https://a/{key}", "", "1, got 0"],
  ["https://a/{key}/{key},https://b/{key}", "hunter2,hunter2", "3, got 2"],
  ["https://a", "hunter2", "0, got 1"],
])("RPC_URLS=%s needs one API key for each placeholder", (RPC_URLS, RPC_KEYS, counts) => {
  expect(configProblems({ RPC_URLS, RPC_KEYS })).toEqual([
    `RPC_KEYS: expected one for each {key} in RPC_URLS, ${counts}`,
  ]);
});

const hostile = fc.constantFrom("..", "%2e", "a/../b", "@a", "?a", "#", "&b=", "\\\\a", " ", "é");
const harmless = fc.stringMatching(/^[A-Za-z0-9_-]{1,40}$/);
const keys = fc.array(fc.oneof({ weight: 9, arbitrary: harmless }, hostile, fc.string()), {
  minLength: 6,
  maxLength: 6,
});
const segments = fc.array(fc.constantFrom("v2", "{key}", "..", "%2e", "a={key}", ""), {
  maxLength: 4,
});
const templates = fc
  .tuple(segments, fc.constantFrom("", "?a={key}", "?a=1&b={key}&c={key}"))
  .map(([path, query]) => `https://user@a.example:1/${path.join("/")}${query}`);

test("API keys change nothing in a URL except their placeholders", async () => {
  let acceptedCount = 0;
  await fc.assert(
    fc.property(templates, keys, (template, candidateKeys) => {
      const used = candidateKeys.slice(0, template.split("{key}").length - 1);
      const RPC_KEYS = used.join();
      const read = readConfig({ ...requiredVariables, RPC_URLS: template, RPC_KEYS });
      if (!read.ok) return;
      acceptedCount += 1;
      const [url = ""] = read.config.rpcUrls;
      const remainingKeys = used.values();
      const templateUrl = new URL(template.replaceAll("{key}", "KEY"));
      expect(new URL(url).origin).toBe(templateUrl.origin);
      // Path segments that the template itself removes with `..` are missing in both.
      const marked = template.replaceAll("{key}", () => `~${remainingKeys.next().value?.trim()}~`);
      expect(new URL(url).href).toBe(new URL(marked).href.replaceAll("~", ""));
    }),
    { numRuns: 1_000 },
  );
  expect(acceptedCount).toBeGreaterThan(300);
});
