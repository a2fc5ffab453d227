/** What VeriFrame's sign-in and upload refuse. `veriframePrograms.ts` has the requests that succeed. */
import { Hono } from "hono";
import { expect, onTestFinished, test, vi } from "vitest";
import { addFile } from "../../../../../scripts/optional/earlierSystems/adapter/veriframe/ipfs.ts";
import { toJobStatistics } from "../../../../../scripts/optional/earlierSystems/adapter/veriframe/responses.ts";
import {
  addSignInRoutes,
  findSignedInWorker,
} from "../../../../../scripts/optional/earlierSystems/adapter/veriframe/signIn.ts";

const [own, wallet] = ["0xab", "0xcd"];

function start(secret = "secret") {
  const logged: string[] = [];
  const app = new Hono().onError((error) => Response.json({ error: error.message }));
  const findOrRegisterWorker = async () => ({ address: own });
  addSignInRoutes(app, {
    address: own,
    secret,
    findOrRegisterWorker,
    log: (line) => logged.push(line),
  });
  async function call(name: string, init: RequestInit) {
    return JSON.parse(await (await app.request(`/api/v1/auth/${name}`, init)).text());
  }
  const post = (name: string, body: object) =>
    call(name, { method: "POST", body: JSON.stringify(body) });
  const challenge = async () => ({
    address: wallet,
    message: (await post("challenge", { address: wallet })).message,
    signature: [],
  });
  const fetchUser = (token: string) =>
    call("me/user", { headers: { authorization: `Bearer ${token}` } });
  return { post, challenge, fetchUser, logged };
}

function passHours(hours: number): void {
  vi.setSystemTime(Date.now() + hours * 3_600_000);
  onTestFinished(() => void vi.useRealTimers());
}

const refusal = (code: string) => ({ error: expect.stringContaining(code) });

test("any address signs in without a signature, and is told that it is the adapter's", async () => {
  const { post, challenge, logged } = start();
  expect(await post("authenticate", await challenge())).toMatchObject({
    user: { address: own, is_admin: false, is_verified: false },
  });
  expect(logged).toEqual(["0xcd signed in; it acts, pays and is paid as 0xab"]);
  expect(await post("challenge", { address: "me" })).toEqual(refusal("address: expected 0x"));
});

test("a challenge is valid once, for its address, and for five minutes", async () => {
  const { post, challenge } = start();
  const [first, second] = [await challenge(), await challenge()];
  const unknown = refusal("challenge.unknown");
  expect(await post("authenticate", { ...first, address: own })).toEqual(unknown);
  expect(await post("authenticate", first)).toHaveProperty("access_token");
  expect(await post("authenticate", first)).toEqual(unknown);
  passHours(1);
  expect(await post("authenticate", second)).toEqual(unknown);
});

test("a session survives a restart with the same key, expires, and can be refreshed", async () => {
  const { post, challenge, fetchUser } = start();
  const { access_token: token, refresh_token } = await post("authenticate", await challenge());
  const invalid = refusal("token.invalid");
  expect(await start().fetchUser(token)).toMatchObject({ address: own });
  expect(await start("other").fetchUser(token)).toEqual(invalid);
  expect(await post("refresh", { refresh_token: token })).toEqual(invalid);
  passHours(25);
  expect(await fetchUser(token)).toEqual(invalid);
  expect(await post("verify-token", { token })).toMatchObject({ valid: false });
  const { access_token: refreshed } = await post("refresh", { refresh_token });
  expect(await post("verify-token", { token: refreshed })).toEqual({ valid: true });
});

test("a worker is recognized by its token even after it has expired, and a user is not a worker", async () => {
  const { post, challenge } = start();
  const worker = await post("worker-auth", await challenge());
  const user = await post("authenticate", await challenge());
  passHours(25);
  expect(findSignedInWorker("secret", `Bearer ${worker.access_token}`)).toBe(wallet);
  expect(findSignedInWorker("secret", `Bearer ${user.access_token}`)).toBeNull();
});

test("an upload must be a form with exactly one file", async () => {
  const upload = vi.fn(async () => "cid");
  const twoFiles = new FormData();
  for (const name of ["a", "b"]) twoFiles.append("file", new File([name], name));
  for (const body of ["text", new FormData(), twoFiles]) {
    const request = new Request("http://localhost/api/v0/add", { method: "POST", body });
    await expect(addFile({ upload }, request)).rejects.toThrow("exactly one file");
  }
  expect(upload).not.toHaveBeenCalled();
});

test("the statistics count the last day's jobs, and average the rewards", async () => {
  const jobs = [50, 30, 25, 23, 1].map((hours) => ({ createdMs: Date.now() - hours * 3_600_000 }));
  const call = async (_route: string, { query = {} } = {}) => {
    const { skip } = query as { readonly skip: string };
    return [jobs[Number(skip)]] as never;
  };
  const coin = `0x${"0".repeat(40)}`;
  const amounts = { escrowed: { [coin]: "10" }, paid: { [coin]: "40" }, refunded: {} };
  const totals = { jobs: 5, byStatus: { assigned: 1, running: 2, confirmed: 2 }, ...amounts };
  expect(await toJobStatistics({ call }, totals as never)).toMatchObject({
    jobs_by_status: { assigned: 3, completed: 2 },
    average_reward: "10",
    jobs_last_24h: 2,
  });
});
