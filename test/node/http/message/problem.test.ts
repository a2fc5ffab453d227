import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { problemResponse, problems } from "../../../../node/src/http/message/problem.ts";
import { jsonResponse } from "../../../../node/src/http/message/response.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import type { CallFault } from "../../../../node/src/runtime/ports.ts";
import type { ReceiptFault } from "../../../../node/src/runtime/proofs/receipts.ts";
import { commandBytesMax } from "../../../../node/src/stateMachine/limits.ts";
import { failing, fixture, leaderUrl } from "../fixture.ts";

type ProblemDocument = {
  code: string;
  detail: string;
  status: number;
  outcome: string;
  leader?: string;
};

async function fetchProblem(path: string, init: RequestInit = {}, appOptions = fixture()) {
  const response = await createApp(appOptions).request(path, init);
  expect(response.headers.get("content-type")).toBe("application/problem+json");
  const document = (await response.json()) as ProblemDocument;
  expect(document.status).toBe(response.status);
  return { ...document, headers: response.headers };
}
const page = { origin: "https://elsewhere.example" };
const json = { "content-type": "application/json" };
const increment = (
  body: string | Uint8Array<ArrayBuffer>,
  headers: Record<string, string> = json,
): RequestInit => ({
  method: "POST",
  body,
  headers,
});

test("a problem document has type, title, status, code, detail and outcome", async () => {
  const response = await createApp(fixture()).request("/nowhere");
  expect(response.status).toBe(404);
  expect(await response.json()).toEqual({
    type: "urn:dstack-cluster:problem:request.unknownPath",
    title: "No such path",
    status: 404,
    code: "request.unknownPath",
    detail: 'no such path: "/nowhere"; expected one that GET / lists',
    outcome: "definite",
  });
});

test("no response contains terminal control characters", () => {
  const reason = "\u009b2J\u202e";
  const responses = [
    problemResponse(new CallError({ code: "command.refused", reason }, reason)),
    jsonResponse({ waitingFor: reason }),
  ];
  for (const { body } of responses) {
    expect(body).toMatch(/^[ -~]+$/);
    expect(Object.values(JSON.parse(body))).toContain(reason);
  }
});

const byExpected = "body.by: expected a whole number from 1 to 2147483647, got";
test.each([
  ['{"by": 0}', `${byExpected} 0`],
  ['{"by": -3}', `${byExpected} -3`],
  ['{"by": 1.5}', `${byExpected} 1.5`],
  ['{"by": 2147483648}', `${byExpected} 2147483648`],
  ['{"by": 1e400}', `${byExpected} Infinity`],
  ['{"by": "1"}', `${byExpected} "1"`],
  ['{"by": null}', `${byExpected} null`],
  ['{"by": [1]}', `${byExpected} [1]`],
  ['{"by": 1, "bye": 2}', 'body: unknown field "bye": expected only "by"'],
  ['{"__proto__": {"by": 5}}', 'body: unknown field "__proto__": expected only "by"'],
  ["[]", 'body: expected an object with "by", got []'],
  ["null", 'body: expected an object with "by", got null'],
  ["7", 'body: expected an object with "by", got 7'],
])(
  "the body %s is refused with an error that says what was wrong and what was expected",
  async (body, detail) => {
    const appOptions = fixture();
    const problem = await fetchProblem("/increment", increment(body), appOptions);
    expect(problem).toMatchObject({ status: 400, code: "request.invalid", detail });
    expect(problem).toMatchObject({ problems: [detail] });
    expect(appOptions.asked).toEqual([]);
  },
);

test("a JSON body may be nested 1000 levels deep, and a deeper body is refused before it is parsed", async () => {
  const nested = (lists: number) => `{"by": ${"[".repeat(lists)}${"]".repeat(lists)}}`;
  expect(await fetchProblem("/increment", increment(nested(999)))).toMatchObject({
    status: 400,
    detail: expect.stringContaining(byExpected),
  });
  // The rest is not JSON, but it was never parsed.
  expect(await fetchProblem("/increment", increment(`${nested(1_000)}?`))).toMatchObject({
    status: 400,
    code: "request.invalid",
    detail: "body: nested too deep, expected at most 1000 levels",
  });
});

test("brackets inside JSON strings do not count as nesting levels", async () => {
  const text = JSON.stringify(`\\"${"[".repeat(2_000)}`);
  const problem = await fetchProblem("/increment", increment(`{"by": ${text}}`));
  expect(problem).toMatchObject({ detail: expect.stringContaining(byExpected) });
});

test.each(["{", '{"by": }', "by=1", "\u0000"])(
  "the body %j is refused as not JSON",
  async (body) => {
    const problem = await fetchProblem("/increment", increment(body));
    expect(problem).toMatchObject({ status: 400, code: "request.notJson" });
    expect(problem.detail).toMatch(/^the body: expected JSON: /);
  },
);

test("a body that is not UTF-8 is refused", async () => {
  const problem = await fetchProblem("/increment", increment(Uint8Array.of(0x22, 0xff, 0x22)));
  expect(problem).toMatchObject({ status: 400, detail: "the body: expected UTF-8" });
});

test("a request from another site's page is refused, whatever its content type", async () => {
  const detail = `Origin: expected none, a member's endpoint or one of CORS_ORIGINS, got "${page.origin}"`;
  for (const headers of [page, { ...page, ...json }, { ...page, "content-type": "text/plain" }]) {
    const problem = await fetchProblem("/increment", increment('{"by": 1}', headers));
    expect(problem).toMatchObject({ status: 403, code: "request.origin", detail });
  }
});

test("a request without an Origin may have any content type, as with `curl -d`", async () => {
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const response = await createApp(fixture()).request(
    "/increment",
    increment('{"by": 1}', headers),
  );
  expect(response.status).toBe(200);
});

test("a compressed body is refused with 415 and the accepted encodings", async () => {
  const init = increment(gzipSync('{"by": 1}'), { ...json, "content-encoding": "gzip" });
  const problem = await fetchProblem("/increment", init);
  expect(problem).toMatchObject({ status: 415, code: "request.contentEncoding" });
  expect(problem.detail).toBe('the body\'s Content-Encoding: expected none, got "gzip"');
  expect(problem.headers.get("accept-encoding")).toBe("identity");
});

test.each([
  ["declared", { "content-length": String(commandBytesMax + 1) }],
  ["found", {}],
])(
  "a body above the maximum command size is refused when it is sent as %s",
  async (_case, headers) => {
    const init = increment(" ".repeat(commandBytesMax + 1), { ...json, ...headers });
    const problem = await fetchProblem("/increment", init);
    expect(problem).toMatchObject({ status: 413, code: "request.tooLarge" });
    expect(problem.headers.get("connection")).toBe("close");
  },
);

test("a body of exactly the maximum command size is accepted", async () => {
  const body = `{"by":2${" ".repeat(commandBytesMax - 8)}}`;
  const response = await createApp(fixture()).request("/increment", increment(body));
  expect(response.status).toBe(200);
});

test.each(["", "k".repeat(256), "caf\u00e9", "a\tb"])(
  "the idempotency key %j is refused",
  async (key) => {
    const headers = { "idempotency-key": key };
    const problem = await fetchProblem("/increment", { method: "POST", headers });
    expect(problem).toMatchObject({ status: 400, code: "request.invalid" });
    expect(problem.detail).toMatch(/^Idempotency-Key: expected 1 to 255 characters of printable/);
  },
);

test.each([
  [
    "/counter?consistency=eventual",
    'expected linearizable or local or uncommitted, got "eventual"',
  ],
  ["/counter?consistency=", "expected linearizable or local"],
  ["/counter?consistency=local&consistency=local", "expected it only once"],
  ["/counter?Consistency=local", 'unknown query parameter "Consistency": expected consistency'],
  ["/log?limit=0", 'expected a whole number from 1 to 1000, got "0"'],
  ["/log?limit=1001", 'expected a whole number from 1 to 1000, got "1001"'],
  ["/log?from=-1", 'expected a whole number from 1 to 9007199254740991, got "-1"'],
  ["/log?from=1.5", 'got "1.5"'],
  ["/log?from=9007199254740992", 'got "9007199254740992"'],
  ["/log?from=%zz", 'got "%zz"'],
  ["/receipts/0", 'index: expected a whole number from 1 to 9007199254740991, got "0"'],
  ["/receipts/-1", 'got "-1"'],
  ["/receipts/1.5", 'got "1.5"'],
  ["/receipts/1e3", 'got "1e3"'],
  ["/receipts/9007199254740992", 'got "9007199254740992"'],
  ["/receipts/%zz", 'got "%zz"'],
  ["/receipts/latest", 'got "latest"'],
  ["/attestation?nonce=abc", 'expected hex of 0 to 32 bytes, two digits each, got "abc"'],
  ["/attestation?nonce=0xab", "expected hex of 0 to 32 bytes"],
  [`/attestation?nonce=${"0".repeat(66)}`, "expected hex of 0 to 32 bytes"],
])("GET %s is refused with an error that says what was expected", async (path, detail) => {
  const appOptions = fixture();
  const problem = await fetchProblem(path, {}, appOptions);
  expect(problem).toMatchObject({ status: 400, code: "request.invalid", outcome: "definite" });
  expect(problem.detail).toContain(detail);
  expect(appOptions.asked).toEqual([]);
});

test("the forward parameter must be true or false", async () => {
  const problem = await fetchProblem("/increment?forward=no", { method: "POST" });
  expect(problem.detail).toBe('query parameter forward: expected true or false, got "no"');
});

test.each([
  ["GET", "/increment", "POST, OPTIONS"],
  ["DELETE", "/increment", "POST, OPTIONS"],
  ["POST", "/counter", "GET, HEAD, OPTIONS"],
  ["DELETE", "/receipts/7", "GET, HEAD, OPTIONS"],
  ["PATCH", "/", "GET, HEAD, OPTIONS"],
])(
  "%s %s is not allowed, and the response lists the allowed methods",
  async (method, path, allow) => {
    const problem = await fetchProblem(path, { method });
    expect(problem).toMatchObject({ status: 405, code: "request.methodNotAllowed" });
    expect(problem.headers.get("allow")).toBe(allow);
  },
);

test.each(["/incr/ement", "/Increment", "/receipts", "/receipts/7/path", "/status.json"])(
  "the path %s returns 404",
  async (path) => {
    const problem = await fetchProblem(path, { method: "POST" });
    expect(problem).toMatchObject({ status: 404, code: "request.unknownPath" });
  },
);

const faults: readonly [CallFault, number, "definite" | "indefinite"][] = [
  [{ code: "leader.unknown" }, 503, "definite"],
  [{ code: "leader.elsewhere", leaderUrl }, 421, "definite"],
  [{ code: "overloaded", retryAfterMs: 2_500 }, 503, "definite"],
  [{ code: "command.refused", reason: "the counter is full" }, 409, "definite"],
  [{ code: "command.failed", reason: "a defect" }, 500, "definite"],
  [{ code: "idempotency.mismatch", key: "k" }, 422, "definite"],
  [{ code: "commit.timeout", waitedMs: 5_000.4 }, 504, "indefinite"],
  [{ code: "leader.lost" }, 504, "indefinite"],
  [{ code: "read.timeout", waitedMs: 900 }, 503, "definite"],
  [{ code: "node.unavailable", reason: "starting" }, 503, "definite"],
];

// Clients: "definite (it did not and will not happen: 4xx, 503 with Retry-After) or indefinite".
test.each(faults)(
  "the error %j maps to its HTTP status and its outcome",
  async (fault, code, outcome) => {
    const appOptions = fixture(failing(fault));
    const problem = await fetchProblem("/increment", { method: "POST" }, appOptions);
    expect(problem).toMatchObject({ status: code, code: fault.code, outcome });
    expect(problem.headers.has("retry-after")).toBe(code === 503);
    expect(appOptions.logged).toEqual(fault.code === "command.failed" ? ["a call failed: "] : []);
  },
);

const receiptFaults: readonly [ReceiptFault, number, object, string | null][] = [
  [{ code: "receipt.notYet", certifiedIndex: 6 }, 404, { certifiedIndex: 6 }, "1"],
  [{ code: "receipt.compacted", firstIndex: 9 }, 410, { firstIndex: 9 }, null],
];

test.each(receiptFaults)(
  "the error %j says which receipts are available",
  async (fault, ...expected) => {
    const [status, indexes, retryAfter] = expected;
    const problem = await fetchProblem("/receipts/7", {}, fixture(failing(fault)));
    expect(problem).toMatchObject({ ...fault, status, outcome: "definite", ...indexes });
    expect(problem.headers.get("retry-after")).toBe(retryAfter);
  },
);

test("every 503 error has a definite outcome, and every 504 error has an indefinite one", () => {
  for (const { status, outcome } of Object.values(problems)) {
    if (status < 500 || status === 503) expect(outcome).toBe("definite");
    else if (status === 504) expect(outcome).toBe("indefinite");
  }
});

test("a problem document's detail includes the error's data", async () => {
  const detail = async (fault: CallFault) =>
    (await fetchProblem("/increment", { method: "POST" }, fixture(failing(fault)))).detail;
  expect(await detail({ code: "command.refused", reason: "the counter is full" })).toBe(
    "the counter is full",
  );
  expect(await detail({ code: "idempotency.mismatch", key: "k" })).toContain('the key "k"');
  expect(await detail({ code: "commit.timeout", waitedMs: 5_000.4 })).toBe(
    "as the service said (5000 ms): it may still be committed; retry with the same Idempotency-Key",
  );
  expect(await detail({ code: "leader.unknown" })).toBe("as the service said");
});

test("an overloaded node sends Retry-After in whole seconds", async () => {
  const busy = fixture(failing({ code: "overloaded", retryAfterMs: 2_500 }));
  const problem = await fetchProblem("/increment", { method: "POST" }, busy);
  expect(problem.headers.get("retry-after")).toBe("3");
});

test("a follower names the leader in the body and in Location", async () => {
  const appOptions = fixture(failing({ code: "leader.elsewhere", leaderUrl }));
  const problem = await fetchProblem("/increment?forward=false", { method: "POST" }, appOptions);
  expect(problem.leader).toBe(leaderUrl);
  expect(problem.headers.get("location")).toBe(`${leaderUrl}/increment?forward=false`);
});

test.each(["", "javascript:alert(1)", "http://a\r\nset-cookie: b", "not a URL"])(
  "the leader's endpoint %j from the contract is sanitized before it is returned",
  async (endpoint) => {
    const appOptions = fixture(failing({ code: "leader.elsewhere", leaderUrl: endpoint }));
    const problem = await fetchProblem("/increment?forward=false", { method: "POST" }, appOptions);
    expect(problem.status).toBe(421);
    expect(problem.headers.get("location") ?? "http://").toMatch(/^http:\/\/[\w./:?=-]*$/);
    expect(problem.headers.has("set-cookie")).toBe(false);
  },
);

test("an unexpected exception returns a 500 with an indefinite outcome and without the exception's message, and is logged", async () => {
  const appOptions = fixture({ query: () => Promise.reject(new TypeError("secret detail")) });
  const problem = await fetchProblem("/counter", {}, appOptions);
  expect(problem).toMatchObject({ status: 500, code: "node.failed", outcome: "indefinite" });
  expect(JSON.stringify(problem)).not.toContain("secret detail");
  expect(appOptions.logged).toEqual([
    "a request failed unexpectedly: TypeError: the message is withheld, because it could quote private state",
  ]);
});
