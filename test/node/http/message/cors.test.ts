import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { applyCors, findOriginRefusal } from "../../../../node/src/http/message/cors.ts";
import { status } from "../fixture.ts";

const origin = "https://other-member.example";
const policy = { service: { status: () => status }, origins: [], isMemberOrigin: () => true };

test.each([
  ["may write over an anonymous connection", {}, true],
  ["may not write through `connect`", { alpnProtocol: "dstack-cluster/1;http/1.1;2379" }, false],
  ["may not use a client certificate", { getPeerX509Certificate: () => ({}) }, false],
])("a page of another member %s", (_title, handshake, isAllowed) => {
  const socket = Object.assign(new TLSSocket(new Socket()), handshake);
  onTestFinished(() => void socket.destroy());
  const request = new IncomingMessage(socket);
  request.headers = { origin };
  const response = new ServerResponse(request);
  applyCors(policy, request, response);
  expect(findOriginRefusal(origin, response) === null).toBe(isAllowed);
});
