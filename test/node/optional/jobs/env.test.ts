import { bytesToHex } from "@noble/hashes/utils.js";
import { expect, test } from "vitest";
import { recoverTextSigner } from "../../../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../../../node/src/framework/memberWord.ts";
import { isRefusal, refuse } from "../../../../node/src/framework/refusal.ts";
import { type At, service, z } from "../../../../node/src/framework/service.ts";
import { jobs } from "../../../../node/src/optional/jobs/index.ts";
import { serveJobEnv } from "../../../../node/src/optional/jobs/openEnv.ts";
import { jobTables } from "../../../../node/src/optional/jobs/tables.ts";
import { generateKeyPair } from "../../../../node/src/sealed/hpke.ts";
import {
  envKeyStatementText,
  openEnv,
  sealEnv,
  serveEnvKey,
} from "../../../../node/src/services/sealedEnv.ts";
import { signCall, signerAddress } from "../../../../node/src/services/signed.ts";
import {
  ann,
  annsAddress,
  bob,
  bobsAddress,
  createMarket,
  creator,
  jobDescription,
  type Market,
} from "./market.ts";

type MemberContext = At<typeof jobTables>;
const env = { TOKEN: "hidden", text: "two\nlines" };
const keys = await generateKeyPair();
const publicKey = bytesToHex(keys.publicKey);

const member = ({ cluster }: Market): MemberContext =>
  cluster.at(jobs, cluster.cluster.members[1] ?? "", () => expect.unreachable("no chain"));
const ownerIn = ({ cluster: { cluster } }: Market, key: string) => {
  const { chainId, contract } = cluster;
  return { chainId, contract, service: "jobs", owner: signerAddress(key) } as const;
};
const fetchEnvKey = async (market: Market) =>
  (await (await serveEnvKey(member(market), "jobs")).json()) as {
    publicKey: string;
    signature: string;
  };
const sealedBy = async (market: Market, key: string) =>
  sealEnv(env, (await fetchEnvKey(market)).publicKey, ownerIn(market, key));

function registerVerified(market: Market, key: string): void {
  market.register(key);
  market.call(`POST /api/v1/workers/${signerAddress(key)}/verify`);
}

function claim(market: Market, key: string, id: string): number {
  const { body } = market.say(key, `POST /api/v1/jobs/${id}/claim`);
  return (body as { fence: number }).fence;
}

/** @returns the member's response, or the code of its refusal */
async function requestEnv(market: Market, sent: unknown, { id = "j1", at = member(market) } = {}) {
  const read = async () => new TextEncoder().encode(JSON.stringify(sent));
  const request = new Request("http://node/");
  const unavailable = (code: string) => refuse(503, code);
  const served = { params: { id }, caller: null, address: "", request, read, refuse, unavailable };
  try {
    const response = await serveJobEnv({ ...served, requirePermission: async () => undefined }, at);
    return ((await response.json()) as { env: string }).env;
  } catch (error) {
    if (isRefusal(error)) return error.code;
    throw error;
  }
}

function signed(market: Market, key: string, body: object, id = "j1") {
  return signCall(key, market.cluster.cluster, { route: `POST /api/v1/jobs/${id}/env`, body });
}

test("only the worker that currently has a job can read its variables", async () => {
  const market = createMarket();
  registerVerified(market, ann);
  market.register(bob);
  const sealed = await sealedBy(market, creator);
  const id = market.create({ env: sealed });
  const fence = claim(market, ann, id);
  const call = signed(market, ann, { fence, publicKey });
  const response = await requestEnv(market, call);
  const owner = ownerIn(market, creator);
  expect(await openEnv(response, bytesToHex(keys.privateKey), owner)).toEqual(env);

  expect(await requestEnv(market, signed(market, bob, { fence, publicKey }))).toBe("fence.old");
  expect(await requestEnv(market, signed(market, ann, { fence: 0, publicKey }))).toBe("fence.old");
  expect(await requestEnv(market, { ...call, by: signerAddress(bob) })).toBe("signature.wrong");
  expect(await requestEnv(market, { ...call, publicKey: "ab".repeat(32) })).toBe("signature.wrong");
  market.say(ann, `POST /api/v1/jobs/${id}/release`, { fence });
  expect(await requestEnv(market, call)).toBe("fence.old");
});

test("a job with variables is offered only to a verified worker, and no other can take it", async () => {
  const market = createMarket();
  market.register(ann);
  const id = market.create({ env: await sealedBy(market, creator) });
  await market.cluster.advance(2_000);
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "open" });
  expect(market.get("/api/v1/jobs/available", { worker: annsAddress })).toEqual([]);
  const unfit = { status: 409, body: { code: "job.unfit" } };
  expect(market.say(ann, `POST /api/v1/jobs/${id}/claim`)).toMatchObject(unfit);
  const choice = { worker: annsAddress };
  expect(market.say(creator, `POST /api/v1/jobs/${id}/assign`, choice)).toMatchObject(unfit);

  registerVerified(market, bob);
  await market.cluster.advance(2_000);
  expect(market.get(`/api/v1/jobs/${id}`)).toMatchObject({
    status: "assigned",
    worker: bobsAddress,
  });
});

test("a job's provider gets its variables without being verified", async () => {
  const market = createMarket();
  market.register(ann);
  const id = market.create({ env: await sealedBy(market, creator), provider: annsAddress });
  const fence = claim(market, ann, id);
  expect(await requestEnv(market, signed(market, ann, { fence, publicKey }))).toMatch(
    /^[0-9a-f]+$/,
  );
});

test("a schedule's run with variables is not offered to an unverified worker", async () => {
  const market = createMarket();
  const { deadline: _deadline, ...job } = {
    ...jobDescription,
    env: await sealedBy(market, creator),
  };
  market.say(creator, "PUT /api/v1/schedules/mail", { when: "* * * * *", job });
  await market.cluster.advance(60_000);
  market.register(ann);
  await market.cluster.advance(2_000);
  expect(market.get("/api/v1/jobs/j1")).toMatchObject({ status: "open", passedBy: [] });
});

test("an unverified worker gets no variables of a job that 0.7.0 offered to it, or let it claim", async () => {
  const earlier = service("earlier", { descriptions: jobTables.descriptions }).command(
    "POST /env/:id",
    { body: z.string() },
    ({ descriptions, params, body, refuse }) =>
      void descriptions.set(params.id, {
        ...(descriptions.get(params.id) ?? refuse(404, "job.unknown")),
        env: body,
      }),
  );
  const market = createMarket(earlier);
  market.register(ann);
  market.register(bob);
  const [claimed, offered] = [market.create(), market.create()];
  const fence = claim(market, ann, claimed);
  market.say(creator, `POST /api/v1/jobs/${offered}/assign`, { worker: bobsAddress });
  const body = await sealedBy(market, creator);
  for (const id of [claimed, offered])
    market.cluster.call("POST /env/:id", { params: { id }, body });

  expect(await requestEnv(market, signed(market, ann, { fence, publicKey }))).toBe(
    "env.unverified",
  );
  expect(market.get(`/api/v1/jobs/${offered}`)).toMatchObject({ worker: bobsAddress });
  expect(market.get("/api/v1/jobs/available", { worker: bobsAddress })).toEqual([]);
  expect(market.say(bob, `POST /api/v1/jobs/${offered}/claim`).body.code).toBe("job.unfit");
});

test("sealed variables copied into another creator's job cannot be opened", async () => {
  const market = createMarket();
  registerVerified(market, ann);
  const sealed = await sealedBy(market, creator);
  const copied = { module: `bafkrei${"a".repeat(52)}`, kind: "wasm", deadline: 2_000, env: sealed };
  const requirements = { cpu: 1, memoryMb: 1 };
  market.say(ann, "POST /api/v1/jobs", { ...copied, requirements });
  const fence = claim(market, ann, "j1");
  expect(await requestEnv(market, signed(market, ann, { fence, publicKey }))).toBe("env.foreign");
});

test("a member that has not yet applied a worker's claim waits for it before returning the job's variables", async () => {
  const market = createMarket();
  registerVerified(market, ann);
  market.create({ env: await sealedBy(market, creator) });
  const fence = claim(market, ann, "j1");
  const at = member(market);
  let behind = 2;
  const read = ((reader) => {
    behind -= 1;
    return behind < 0 ? at.read(reader) : undefined;
  }) as MemberContext["read"];
  const call = signed(market, ann, { fence, publicKey });
  expect(await requestEnv(market, call, { at: { ...at, read } })).toMatch(/^[0-9a-f]+$/);
});

test("the sealing key is the same at all members, and is signed by the member that returns it", async () => {
  const market = createMarket();
  const { publicKey: known, signature } = await fetchEnvKey(market);
  const statement = memberWord(
    "jobs",
    envKeyStatementText({ ...market.cluster.cluster, service: "jobs" }, known),
  );
  expect(recoverTextSigner(statement, signature)).toBe(member(market).member);
  const other = market.cluster.at(jobs, market.cluster.cluster.members[2] ?? "", async () => null);
  expect(await (await serveEnvKey(other, "jobs")).json()).toMatchObject({ publicKey: known });
});

test("unsealed variables are refused with an error that says what was expected", () => {
  const market = createMarket();
  const body = { kind: "wasm", module: `bafkrei${"a".repeat(52)}`, deadline: 2_000 };
  const requirements = { cpu: 1, memoryMb: 1 };
  for (const fields of [env, "TOKEN=hidden"]) {
    const refused = market.say(creator, "POST /api/v1/jobs", {
      ...body,
      requirements,
      env: fields,
    });
    expect(refused).toMatchObject({ status: 400, body: { code: "request.invalid" } });
    expect(refused.body.detail).toMatch(/^body.env: expected variables as `job post --env` seals/);
  }
});

test.each([
  [{ publicKey: "ab" }, "request.invalid"],
  [{}, "request.invalid"],
  // With this key, everybody knows the shared secret.
  [{ publicKey: "00".repeat(32) }, "request.invalid"],
])("an invalid worker key is refused: %j", async (fields, code) => {
  const market = createMarket();
  registerVerified(market, ann);
  market.create({ env: await sealedBy(market, creator) });
  const fence = claim(market, ann, "j1");
  expect(await requestEnv(market, signed(market, ann, { fence, ...fields }))).toBe(code);
});

test("a job without variables returns env.none", async () => {
  const market = createMarket();
  registerVerified(market, ann);
  const fence = claim(market, ann, market.create());
  expect(await requestEnv(market, signed(market, ann, { fence, publicKey }))).toBe("env.none");
});
