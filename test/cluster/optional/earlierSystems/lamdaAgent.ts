/** The calls of Lamda's node agent, replayed against the bridge, from its registration to a finished job. */
import * as AbiFunction from "ox/AbiFunction";
import { expect, onTestFinished, TestRunner } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { silenceSecondsMax } from "../../../../scripts/examples/nats/lamda/registry.ts";
import { createAccount } from "../../../../scripts/optional/jobs/account.ts";
import { listenAsAgent, noNats, startNats, uploadRequest } from "../../../support/lamdaAgent.ts";
import { startProcess } from "../../../support/processes.ts";
import {
  expectEventually,
  getUrl,
  here,
  type Json,
  read,
  secondChain,
  sendSigned,
} from "./fixture.ts";
import { creator, image, newJob, newKey, upload } from "./scenarios.ts";

const registerNode = AbiFunction.from("function registerNode(string gpuModel, uint256 vram)");
const sendHeartbeat = AbiFunction.from("function sendHeartbeat()");
const token = "secret";

export async function replayAgent(): Promise<void> {
  if (noNats) TestRunner.getCurrentTest()?.context.skip("there is no NATS server");
  const [{ key, address }, nats] = [newKey(), await startNats()];
  const bridge = await startProcess({
    command: process.execPath,
    args: ["scripts/examples/nats/lamda/bridge.ts", getUrl(here), "", "", "0"],
    env: {
      AGENT_PRIVATE_KEY: key,
      PINATA_JWT: token,
      NATS_URL: nats,
      OPBNB_RPC_URL: secondChain.url,
    },
    ready: /^waiting for/,
  });
  onTestFinished(() => bridge.stop());
  const [, registry = "", uploads = ""] =
    /CONTRACT_ADDRESS=(\S+)\nuploads go to (\S+)/.exec(bridge.output()) ?? [];
  await listenAsAgent(nats, address, async (job, publishStatus) => {
    publishStatus("processing");
    const input = await read(`/ipfs/${job.input_file_cid}`);
    const response = await fetch(uploadRequest(uploads, token, `${job.image_name} read ${input}`));
    publishStatus("completed", { output_cid: ((await response.json()) as Json).IpfsHash });
  });

  const account = createAccount(key, createRpcEndpoint(secondChain.url, 0, 30_000));
  const send = (data: `0x${string}`) => account.send("call the registry", { to: registry, data });
  await send(AbiFunction.encodeData(registerNode, ["NVIDIA L4", 23_034n]));
  const worker = `/api/v1/workers/${address}`;
  await expectEventually(worker, { capabilities: { gpuModel: "NVIDIA L4", vramMb: 23_034 } });

  await secondChain.rpc("evm_increaseTime", [silenceSecondsMax + 1]);
  await secondChain.rpc("evm_mine", []);
  await expectEventually(worker, { free: false });
  await send(AbiFunction.encodeData(sendHeartbeat));

  const job = { kind: "docker", module: undefined, image, inputs: [await upload("a scene")] };
  const id = await newJob({ address }, job);
  await expectEventually(`/api/v1/jobs/${id}`, { status: "submitted", worker: address });
  const { result } = await read(`/api/v1/jobs/${id}`);
  expect(await read(`/ipfs/${result[0]}`)).toBe(`${image} read a scene`);
  await sendSigned(creator.key, `POST /api/v1/jobs/${id}/confirm`, { quality: 95 });
  await expectEventually(worker, { jobsCompleted: 1 });
}
