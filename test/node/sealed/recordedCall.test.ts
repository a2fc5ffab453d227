/** Sites keep serving the bundle of an old release. So a member must go on speaking version 1, which 0.8.0 has recorded. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { memberWord } from "../../../node/src/framework/memberWord.ts";
import { createStreamReader, readRequest } from "../../../node/src/sealed/binaryHttp.ts";
import { sealResponse } from "../../../node/src/sealed/call.ts";
import { openChunkedRequest, openChunkedResponse } from "../../../node/src/sealed/chunks.ts";
import { keyStatementText, sealedKeyPurpose } from "../../../node/src/sealed/keyStatement.ts";
import { createRecipient } from "../../../node/src/sealed/recipient.ts";

const recorded: Record<"privateKey" | "request", string> = JSON.parse(
  readFileSync(new URL("recordedCall.json", import.meta.url), "utf8"),
);

test("a page's recorded request opens, and gets a response in the format that this page reads", async () => {
  const recipient = await createRecipient(Buffer.from(recorded.privateKey, "hex"));
  const { request, exchange } = await openChunkedRequest(
    recipient,
    Buffer.from(recorded.request, "base64"),
  );
  expect(readRequest(request)).toMatchObject({
    method: "PUT",
    path: "/notes/a?b=c",
    fields: [["idempotency-key", "k"]],
    body: new TextEncoder().encode('{"text":"hello"}'),
  });
  const head = { status: 200, headers: new Headers({ a: "b" }) };
  const sealed = sealResponse(exchange, head, [Buffer.from("null")]);
  const chunks = await Array.fromAsync(openChunkedResponse(exchange, createStreamReader(sealed)));
  expect(Buffer.concat(chunks).toString("hex")).toBe(
    "0340c80161016200046e756c6c".padEnd(2_048, "0"),
  );
});

test("a member signs its key with the text that recorded pages expect", () => {
  const text = keyStatementText({ chainId: 1, contract: "0xc", member: "0xa", config: "01" });
  expect(memberWord(sealedKeyPurpose, text)).toBe(
    "Said by a member of the cluster, for its service /sealed:\nRequests for 0xa are sealed to 01, in the cluster of 0xc on chain 1.",
  );
});
