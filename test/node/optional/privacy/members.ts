/** Three nodes in one process that relay for one another, without the channels between them. */
import { expect } from "vitest";
import { service } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { createPrivacyService } from "../../../../node/src/optional/privacy/index.ts";
import { counter } from "../../../../node/src/services/counter/index.ts";
import { aliases } from "../../../../node/src/services/registry.ts";
import { type Answered, inMemory } from "../../../../node/src/testing/inMemory.ts";
import { fixture } from "../../http/fixture.ts";

export type Member = {
  readonly app: ReturnType<typeof createApp>;
  readonly wallet: string;
  readonly url: string;
  /** Tells all nodes which member relays. */
  tell(body: object): Answered;
  /** Handles a request from another member, and returns the response. */
  answer(payload: Uint8Array): Promise<Uint8Array>;
};

const echo = () =>
  service("echo", {})
    .raw("POST /echo", { open: true }, async ({ request, read }) =>
      Response.json({ headers: [...request.headers], body: String(Buffer.from(await read(100))) }),
    )
    .raw("GET /never", { open: true }, () => new Promise<Response>(() => undefined))
    .raw("GET /endless", { open: true }, async () => {
      const headers = { "content-type": "text/event-stream" };
      return new Response(new ReadableStream(), { headers });
    });

export function startMembers(): readonly Member[] {
  const cluster = inMemory([createPrivacyService()]);
  const setRelaying = (body: object) => cluster.call("POST /api/v1/privacy/relays", { body });
  const nodes: readonly Member[] = cluster.cluster.members.map((wallet, nth) => {
    const privacy = createPrivacyService();
    const url = `http://node${nth + 1}.test`;
    const context = {
      ...cluster.at(privacy, wallet, () => expect.unreachable("no chain")),
      endpoint: url,
      quote: async (text: string) => ({ quote: Buffer.from(text).toString("hex"), eventLog: "[]" }),
      ask: (recipient: string, payload: Uint8Array): Promise<Uint8Array> =>
        nodes.find((node) => node.wallet === recipient)?.answer(payload) ?? expect.fail(),
      serve: async (request: Request): Promise<Response> => app.fetch(request),
    };
    const services = [privacy, echo(), counter];
    const app = createApp({
      ...fixture({ getServiceContext: () => context as never }),
      services,
      aliases,
    });
    const handlePeerRequest = async (payload: Uint8Array) =>
      privacy.answering.run?.(payload, context as never) ?? expect.fail();
    return { app, wallet, url, tell: setRelaying, answer: handlePeerRequest };
  });
  return nodes;
}
