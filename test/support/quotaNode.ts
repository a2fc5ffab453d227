/** One node with a quota and with permissions on. It has the real routes and state machine, and opens no socket. */

import { createHash } from "node:crypto";
import type { AnyService } from "../../node/src/framework/anyService.ts";
import {
  createHandlers,
  readResult,
  toCallCommand,
  toRequest,
} from "../../node/src/framework/command.ts";
import { listTimersDueBy } from "../../node/src/framework/duties.ts";
import { protectServices } from "../../node/src/framework/protection.ts";
import { createApp } from "../../node/src/http/app.ts";
import { paths } from "../../node/src/http/etcd/gatewayPaths.ts";
import {
  createReclaimer,
  reclaimAnonymousShare,
} from "../../node/src/runtime/hosting/reclaimer.ts";
import { signCall } from "../../node/src/services/signed.ts";
import type { Request } from "../../node/src/stateMachine/request.ts";
import { client } from "../node/http/etcd/client.ts";
import { fixture } from "../node/http/fixture.ts";
import { loneCluster, loneHost, loneStore } from "./loneStore.ts";

export type QuotaNode = Awaited<ReturnType<typeof createQuotaNode>>;

type Options = {
  readonly quotaBytes: number;
  /** null leaves permissions off. */
  readonly rootPassword?: string | null;
};

export const createKey = (label: unknown) =>
  `0x${createHash("sha256").update(String(label)).digest("hex")}`;
const ownOrigin = { caller: null, idempotencyKey: null };

export async function createQuotaNode(
  services: readonly AnyService[],
  { quotaBytes, rootPassword = "" }: Options,
) {
  let nowMs = 1_800_000_000_000;
  const options = {
    rootPassword,
    quotaBytes,
    nowMs: () => nowMs,
    handlers: createHandlers(services, loneHost),
    ...protectServices(services),
  };
  const store = loneStore(options);
  const app = createApp({ ...fixture({ store }), services });
  const { ask } = client({ store }, "root");
  const asRoot = (path: string, body: object) => ask(paths[path] ?? path, body);
  const executeRequest = (request: Request) => store.executeRequest(request, { aborted: false });

  async function send(route: string, body?: object) {
    const [method = "", path = ""] = route.split(" ");
    const response = await app.request(path, { method, body: JSON.stringify(body) ?? null });
    return { status: response.status, body: JSON.parse((await response.text()) || "null") };
  }

  function sign(key: string, route: string, body: object = {}, nonce?: number) {
    nowMs += 1;
    return signCall(key, loneCluster, { route, body, nonce: nonce ?? nowMs });
  }

  return {
    asRoot,
    send,
    sign,
    size: store.size,
    sendSigned: (...args: Parameters<typeof sign>) => send(args[1], sign(...args)),
    /** Runs a command whose route has no parameters. */
    async call(
      route: string,
      body: unknown,
      origin: Partial<Pick<Request, "caller" | "idempotencyKey">> = {},
    ) {
      const service = services.find(({ calls }) => calls.some((call) => call.route === route));
      if (service === undefined) throw new Error(`no service declares ${route}`);
      const command = toCallCommand(route, { params: {}, query: null, body });
      const { result } = await executeRequest(
        toRequest(service, command, { ...ownOrigin, ...origin }),
      );
      return readResult(result);
    },
    /** Puts keys as root until the store is full. */
    async countPuts(countMax: number): Promise<number> {
      let count = 0;
      for (; count < countMax && !store.size().isFull; count += 1)
        await asRoot("kv/put", { key: btoa(`key${count}`) });
      return count;
    },
    /** Moves the clock without running timers. */
    skip(ms: number): void {
      nowMs += ms;
    },
    /** Moves the clock, and tries each timer that is due once. */
    async advance(ms: number): Promise<void> {
      nowMs += ms;
      const due = await store.read("local", ({ system }, at) =>
        listTimersDueBy(nowMs, system, at.system),
      );
      await Promise.allSettled(
        due.map(({ service: name, id }) =>
          executeRequest(toRequest({ name }, ["timer", id], ownOrigin)),
        ),
      );
    },
    /** Frees what a leader frees by itself. */
    async sweep(): Promise<void> {
      const state = await store.read("local", (...args) => args);
      await createReclaimer({
        services,
        executeRequest,
        quota: options,
        replicated: { read: (read) => read(...state) },
        nowMs: () => nowMs,
        log: {
          warn(fields) {
            throw new Error(JSON.stringify(fields));
          },
        },
      }).sweep({ isSelf: true });
    },
    reclaim: (pass: Partial<Parameters<typeof reclaimAnonymousShare>[1]> = {}) =>
      reclaimAnonymousShare(
        { services, executeRequest },
        { caller: "root", isForced: true, blockSigners: false, keepRest: false, ...pass },
      ),
  };
}
