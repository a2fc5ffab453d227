/** A page's calls and watches, made as the user who has signed in. */
import {
  decodeSession,
  encodeSession,
  formatSessionText,
  type SessionStart,
  sessionPath,
} from "../src/sealed/session.ts";
import { RefusedError, UnansweredError } from "./errors.ts";
import { buildRequest, type CallInput } from "./request.ts";
import { type Connection, callWithRetries, parseResult } from "./retries.ts";
import { createSessionStore, type SessionStore } from "./sessionStore.ts";
import type { Signer } from "./signers.ts";
import { type Change, type WatchOptions, watch } from "./watch.ts";

declare const location: { readonly origin: string };

type Chain = { readonly chainId: number; readonly contract: string };
type Page = { readonly connection: Connection; readonly store: SessionStore };

export function createSignIn(connection: Connection, chain: Chain) {
  const key = `dstack-cluster/${chain.chainId}/${chain.contract.toLowerCase()}`;
  const page = { connection, store: createSessionStore(key) };
  const { store } = page;
  return {
    readCaller: () => decodeSession(store.read() ?? "")?.address ?? null,
    async signIn(signer: Signer): Promise<void> {
      const route = `GET ${sessionPath}`;
      const { issuedMs, index, stamp } = (await callAs(page, undefined, route)) as SessionStart;
      const address = signer.address.toLowerCase();
      const unsigned = { site: location.origin, address, issuedMs, index, stamp };
      const signature = (await signer.sign(formatSessionText(chain, unsigned))).toLowerCase();
      const token = encodeSession({ ...unsigned, signature });
      // A site that the cluster does not list, or a contract's wallet, fails here instead of at the first call.
      await callAs(page, token, route);
      store.write(token);
    },
    signOut: () => store.write(undefined),
    service: {
      call: (route: string, args?: CallInput) => callAs(page, store.read(), route, args),
      watch: (route: string, args: CallInput & WatchOptions = {}) =>
        watchAsCaller(page, route, args),
    },
  };
}

/** All attempts have the same session, whoever signs in meanwhile. */
async function callAs(page: Page, token: string | undefined, route: string, args: CallInput = {}) {
  const connection = { ...page.connection, token: () => token };
  try {
    return await callWithRetries(connection, buildRequest(route, args), args, parseResult);
  } catch (error) {
    forgetIfRefused(page.store, token, error);
    if (!(error instanceof UnansweredError)) throw error;
    // A page shows this to its user.
    const result =
      error.outcome === "definite" ? "nothing has changed" : "your change may or may not be saved";
    throw new UnansweredError(
      `The service cannot be reached, and ${result}: ${error.message}`,
      error,
      { cause: error.cause },
    );
  }
}

/**
 * A watch reports all rows as deleted before it throws a refusal, and when its session is over or replaced. In the latter
 * case it goes on as the page's new caller, so a route that needs a user throws if nobody is signed in.
 */
async function* watchAsCaller(
  { connection, store }: Page,
  route: string,
  args: CallInput & WatchOptions,
): AsyncGenerator<Change<unknown>, void, undefined> {
  const rows = new Map<string, unknown>();
  for (;;) {
    const token = store.read();
    // What a stranger sees, every user may see too.
    const isCurrent = () => token === undefined || store.read() === token;
    const stop = new AbortController();
    store.onChange(() => isCurrent() || stop.abort(), stop.signal);
    const signal = AbortSignal.any([stop.signal, ...(args.signal ? [args.signal] : [])]);
    const endless = { ...connection, token: () => token, timeoutMs: Infinity };
    let revision: number | undefined;
    let refusal: RefusedError | undefined;
    try {
      for await (const change of watch(endless, buildRequest(route, args), { ...args, signal })) {
        // The event may have been on its way, and a tab that the browser has frozen misses a change of the storage.
        if (!isCurrent()) break;
        for (const { id, row } of change.changes) {
          if (row === null) rows.delete(id);
          else rows.set(id, row);
        }
        revision = change.revision;
        yield { ...change, rows };
      }
    } catch (error) {
      forgetIfRefused(store, token, error);
      if (isCurrent() && !stop.signal.aborted) {
        if (!(error instanceof RefusedError)) throw error;
        refusal = error;
      }
    } finally {
      stop.abort();
    }
    const changes = [...rows.keys()].map((id) => ({ id, row: null }));
    rows.clear();
    if (revision !== undefined) yield { rows, changes, revision };
    if (refusal !== undefined) throw refusal;
  }
}

function forgetIfRefused(store: SessionStore, token: string | undefined, error: unknown): void {
  const isRefused = error instanceof RefusedError && error.code === "session.invalid";
  if (isRefused && token !== undefined && store.read() === token) store.write(undefined);
}
