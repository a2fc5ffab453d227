import * as AbiParameters from "ox/AbiParameters";
import { expect, test } from "vitest";
import { createTokenPictures } from "../../../../node/src/http/routes/tokenPictures.ts";
import type { LiveReport } from "../../../../node/src/runtime/api/liveReport.ts";

const picture = `data:image/svg+xml;base64,${btoa("<svg/>")}`;
const encodeUri = (uri: string) => AbiParameters.encode([{ type: "string" }], [uri]);
const encodeImage = (image: string) =>
  encodeUri(`data:application/json;base64,${btoa(JSON.stringify({ image }))}`);

function setUp(respond: () => Promise<string | null>) {
  const state = { calls: 0, nowMs: 0, revoked: [] as number[] };
  const live = () =>
    ({
      members: [{ tokenId: "7", slot: 2, role: "follower" }],
      contract: { departing: [], revoked: state.revoked },
      status: { mandate: 1, chain: { contract: `0x${"11".repeat(20)}` } },
    }) as unknown as LiveReport;
  function call() {
    state.calls += 1;
    return respond();
  }
  return { state, getPicture: createTokenPictures({ live }, call, () => state.nowMs) };
}

test("a token's picture is read again only after 30 seconds, or when its standing changes", async () => {
  const { state, getPicture } = setUp(async () => encodeImage(picture));
  expect(await Promise.all([getPicture("7"), getPicture("7")])).toEqual([picture, picture]);
  state.nowMs = 29_999;
  await getPicture("7");
  expect(state.calls).toBe(1);
  state.nowMs = 30_000;
  await getPicture("7");
  expect(state.calls).toBe(2);
  state.revoked = [2];
  await getPicture("7");
  expect(state.calls).toBe(3);
});

test("a token that no member has is refused without a request to the chain", () => {
  const { state, getPicture } = setUp(async () => encodeImage(picture));
  expect(() => getPicture("8")).toThrow('no member has the token "8"');
  expect(state.calls).toBe(0);
});

test.each([
  ["the contract is older than revision 1", async () => encodeUri("")],
  ["the call reverts", async () => null],
  ["the chain is down", () => Promise.reject(new Error("unreachable"))],
  ["the result is malformed", async () => "0x12"],
  ["the image is a link", async () => encodeImage("https://example.org/a.svg")],
  ["the image is HTML", async () => encodeImage(`data:text/html;base64,${btoa("<p>")}`)],
  ["the image is too large", async () => encodeImage(picture + "A".repeat(32_768))],
])("a token has no picture if %s", async (_case, respond) => {
  expect(await setUp(respond).getPicture("7")).toBeNull();
});
