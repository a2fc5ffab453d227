/**
 * The client for web pages. It encrypts each call to one member that the contract lists, and sends nothing plain.
 *
 * Safety assumes: the page's own code is genuine, and at least one of its RPC endpoints is honest.
 */
import type { Declared } from "./callTypes.ts";
import { CallError, type Problem, RefusedError, UnansweredError } from "./errors.ts";
import type { ServiceClient } from "./index.ts";
import { createMembers } from "./members.ts";
import type { Connection } from "./retries.ts";
import { createRosterReader, type RosterOptions, waitForRoster } from "./roster.ts";
import { createSealedSender } from "./sealedSender.ts";
import { passkey, type Signer, SignInError, wallet } from "./signers.ts";
import { createSignIn } from "./signIn.ts";
import type { Change } from "./watch.ts";

export type PageCluster = {
  /**
   * Typed by the service's declarations: `service<typeof notes>()`. A watch reconnects for as long as the page is open,
   * unless it has a `timeoutMs`.
   */
  service<Of extends Declared>(): ServiceClient<Of>;
  /** The signed-in user's address in lower case, as `signedIn` routes get it; null if nobody is signed in. */
  readonly caller: string | null;
  /**
   * Signs the user in for seven days, in all tabs of this site.
   * @param signer from `passkey` or `wallet`
   * @throws SignInError, RefusedError, UnansweredError
   */
  signIn(signer: Signer): Promise<void>;
  /** Forgets the session in all tabs. Their watches report all rows as deleted, and throw if they need a user. */
  signOut(): void;
};

/**
 * Resolves once the contract has been read.
 *
 * @throws TypeError for a wrong option; Error if no member could be found in 30 seconds
 */
export async function openCluster(options: RosterOptions): Promise<PageCluster> {
  if (globalThis.crypto?.subtle === undefined)
    throw new TypeError("expected a page served over TLS or from localhost, which can encrypt");
  const readRoster = createRosterReader(options);
  const urls = (await waitForRoster(readRoster)).map(({ url }) => url);
  const members = createMembers(urls, () => performance.now(), {
    configuredOnly: true,
    randomStart: true,
  });
  const connection: Connection = {
    members,
    // Only the contract says who the members are.
    discover: () => undefined,
    send: createSealedSender(options, readRoster, members),
    token: () => undefined,
    // With the life of a ticket, this stays within the time for which members protect an idempotency key.
    timeoutMs: 20_000,
    onceTimeoutMs: 65_000,
  };
  const { service, readCaller, signIn, signOut } = createSignIn(connection, options);
  return {
    service: <Of extends Declared>() => service as unknown as ServiceClient<Of>,
    get caller() {
      return readCaller();
    },
    signIn,
    signOut,
  };
}

export type { Change, Problem, RosterOptions as ClusterOptions, Signer };
export { CallError, passkey, RefusedError, SignInError, UnansweredError, wallet };
