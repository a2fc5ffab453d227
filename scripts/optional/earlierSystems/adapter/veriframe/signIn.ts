/**
 * Answers VeriFrame's sign-in, which its programs need before they do anything else.
 *
 * This is not authentication. The worker sends a constant instead of a signature, and the front end's wallet signs for
 * StarkNet, which is not available here. So no signature is checked, any address may sign in, and a token grants
 * nothing: whoever may call the adapter acts as the adapter's address. Only the challenge and the tokens are checked,
 * so that the programs' sessions begin and end as they expect.
 */
import { createHmac, randomBytes } from "node:crypto";
import type { Hono, HonoRequest } from "hono";
import { z } from "zod";
import { readBody } from "../../../../../node/src/http/message/body.ts";
import { parseBody, parseFields, refuse } from "../fields.ts";

const challengeSeconds = 300;
const challengesMax = 1_000;
/** The front end never refreshes its token, and signs out when the token is refused. */
const lifetimeSeconds = { user: 86_400, worker: 86_400, refresh: 30 * 86_400 } as const;
type TokenKind = keyof typeof lifetimeSeconds;

const address = z
  .string()
  .regex(/^0x[0-9a-f]{1,64}$/i, "expected 0x and at most 64 hex digits")
  .toLowerCase();
const signedChallenge = z.object({ address, message: z.string(), signature: z.array(z.string()) });

export type SignInOptions = {
  /** The address of the adapter's key. */
  readonly address: string;
  /** The same at each start, because the worker signs in only once. */
  readonly secret: string;
  /** Registers the adapter's worker if the cluster does not have it. @returns the worker, as VeriFrame shows it */
  findOrRegisterWorker(): Promise<unknown>;
  log(message: string): void;
};

const nowSeconds = (): number => Math.floor(Date.now() / 1_000);

export function addSignInRoutes(app: Hono, options: SignInOptions): void {
  const { secret } = options;
  /** By message, oldest first. */
  const challenges = new Map<string, { readonly address: string; readonly expiresAt: number }>();
  const user = { id: options.address, address: options.address, ...userRoles };
  const post = <Schema extends z.ZodType>(
    name: string,
    schema: Schema,
    handle: (input: z.output<Schema>) => unknown,
  ) =>
    app.post(`/api/v1/auth/${name}`, async ({ req }) =>
      Response.json(await handle(parseFields(schema, parseBody(await readBody(req.raw))))),
    );

  function signIn(kind: TokenKind, { address, message }: z.output<typeof signedChallenge>) {
    const challenge = challenges.get(message);
    if (challenge?.address !== address || challenge.expiresAt < nowSeconds()) {
      const expected = `an unused challenge for ${address} from the last ${challengeSeconds} s`;
      refuse(401, "challenge.unknown", `message: expected ${expected}; request a new one`);
    }
    challenges.delete(message);
    if (address !== options.address)
      options.log(`${address} signed in; it acts, pays and is paid as ${options.address}`);
    return { ...grant(secret, kind, address), refresh_token: issue(secret, "refresh", address) };
  }

  post("challenge", z.object({ address }), ({ address }) => {
    // 31 bytes, which fit into a StarkNet field element.
    const [nonce, timestamp] = [randomBytes(31).toString("hex"), nowSeconds()];
    const [message, expiresAt] = [`0x${nonce}`, timestamp + challengeSeconds];
    challenges.set(message, { address, expiresAt });
    const [oldest = ""] = challenges.keys();
    if (challenges.size > challengesMax) challenges.delete(oldest);
    return { message, nonce, timestamp: `${timestamp}`, expires_at: `${expiresAt}` };
  });
  post("authenticate", signedChallenge, (input) => ({ ...signIn("user", input), user }));
  post("worker-auth", signedChallenge, async (input) => ({
    ...signIn("worker", input),
    worker: await options.findOrRegisterWorker(),
  }));
  post("refresh", z.object({ refresh_token: z.string() }), (input) =>
    grant(secret, "user", requireToken(secret, input.refresh_token, ["refresh"]).address),
  );
  post("verify-token", z.object({ token: z.string() }), ({ token }) =>
    (readToken(secret, token)?.expiresAt ?? 0) >= nowSeconds()
      ? { valid: true }
      : { valid: false, error: "the token has expired, or is not from this adapter" },
  );
  post("logout", z.object({}), () => ({ message: "Signed out. Delete the tokens." }));
  const requireSession = (request: HonoRequest) =>
    requireToken(secret, toBearerToken(request.header("authorization")), ["user", "worker"]);
  app.get("/api/v1/auth/me/user", ({ req }) => {
    requireSession(req);
    return Response.json(user);
  });
}

/** The front end sends a verified user to its page for nodes, and an administrator to its page for those. */
const userRoles = { active: true, is_admin: false, is_verified: false } as const;

function grant(secret: string, kind: TokenKind, address: string) {
  return {
    access_token: issue(secret, kind, address),
    token_type: "bearer",
    expires_in: lifetimeSeconds[kind],
  };
}

function issue(secret: string, kind: TokenKind, address: string): string {
  return withChecksum(secret, [kind, address, nowSeconds() + lifetimeSeconds[kind]].join("."));
}

function withChecksum(secret: string, text: string): string {
  return `${text}.${createHmac("sha256", secret).update(text).digest("base64url")}`;
}

/** @returns null unless this adapter issued the token */
function readToken(secret: string, token: string) {
  const [kind = "", address = "", expiresAt = ""] = token.split(".");
  if (token !== withChecksum(secret, [kind, address, expiresAt].join("."))) return null;
  return { kind, address, expiresAt: Number(expiresAt) };
}

function requireToken(secret: string, text: string, kinds: readonly string[]) {
  const token = readToken(secret, text);
  if (token !== null && kinds.includes(token.kind) && token.expiresAt >= nowSeconds()) return token;
  return refuse(401, "token.invalid", "expected a current token of this adapter; sign in again");
}

const toBearerToken = (authorization = ""): string => authorization.replace(/^bearer /i, "");

/**
 * The worker uses its first token for as long as it runs, so an expired token counts too.
 * @returns the address with which a worker signed in; null if the header is not a worker's
 */
export function findSignedInWorker(secret: string, authorization?: string): string | null {
  const token = readToken(secret, toBearerToken(authorization));
  return token?.kind === "worker" ? token.address : null;
}
