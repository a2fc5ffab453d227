import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { expect, test, vi } from "vitest";
import { createJsonConsumer, sendJsonInPieces } from "../../../../node/src/http/etcd/jsonReply.ts";
import { message, text } from "../../../../node/src/stateMachine/etcd/message.ts";
import { patienceMs } from "../../../support/patience.ts";

test(
  "a long response does not wait for a client that disconnected between two pieces",
  async () => {
    const response = new ServerResponse(new IncomingMessage(new Socket()));
    const write = vi.spyOn(response, "write").mockImplementation(() => {
      response.destroy().emit("close");
      return false;
    });
    const receiver = { response, consumer: createJsonConsumer(response) };
    await sendJsonInPieces(receiver, message({ value: text(1) }), { value: "x".repeat(3_000_000) });
    expect(write).toHaveBeenCalledOnce();
  },
  patienceMs,
);
