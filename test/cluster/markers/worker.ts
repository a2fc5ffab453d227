/** A worker that goes for the job's secret. Its calls are signed, so a crawl cannot make them. */
import { randomBytes } from "node:crypto";
import { derivePublicKey } from "../../../node/src/sealed/hpke.ts";
import { openEnv } from "../../../node/src/services/sealedEnv.ts";
import { signCall, signerAddress } from "../../../node/src/services/signed.ts";
import type { Domain } from "../../../node/src/services/typedCall.ts";
import { type Caller, sendHttp } from "./exchange.ts";

export async function registerWorker(caller: Caller, domain: Domain) {
  const key = `0x${randomBytes(32).toString("hex")}`;
  let nonce = Date.now();

  function post(target: string, fields: object) {
    nonce += 1;
    const body = signCall(key, domain, { route: `POST ${target}`, body: fields, nonce });
    return sendHttp(caller.urls[0] ?? "", caller, {
      method: "POST",
      target,
      body: JSON.stringify(body),
    });
  }

  /** @returns the job's variables, or else the refusal */
  async function fetchSecrets(jobId: string): Promise<string> {
    await post("/api/v1/workers/heartbeat", {});
    const claim = await post(`/api/v1/jobs/${jobId}/claim`, {});
    if (claim.status !== 200) return claim.body;
    const { fence, job } = JSON.parse(claim.body);
    const privateKey = randomBytes(32);
    const publicKey = Buffer.from(await derivePublicKey(privateKey)).toString("hex");
    const { status, body } = await post(`/api/v1/jobs/${jobId}/env`, { fence, publicKey });
    await post(`/api/v1/jobs/${jobId}/release`, { fence });
    if (status !== 200) return body;
    const owner = { ...domain, service: "jobs", owner: job.creator } as const;
    return JSON.stringify(await openEnv(JSON.parse(body).env, privateKey.toString("hex"), owner));
  }

  const capabilities = { cpu: 4, memoryMb: 4_096, docker: true, wasm: true };
  const { status, body } = await post("/api/v1/workers/register", { capabilities });
  if (status !== 200) throw new Error(`the worker cannot register: ${body}`);
  return { address: signerAddress(key), fetchSecrets };
}
