/** A NATS server, and a stand-in for the messages and uploads of Lamda's node agent. */
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import * as Address from "ox/Address";
import { onTestFinished } from "vitest";
import { freePort, startProcess } from "./processes.ts";

/** The fields that the agent reads. */
export type AgentJob = {
  readonly job_id: string;
  readonly image_name: string;
  readonly input_file_cid: string;
};
type PublishStatus = (status: string, more?: object) => void;

const { NATS_SERVER: natsServer = "/usr/sbin/nats-server" } = process.env;
export const noNats = !existsSync(natsServer);

/** @returns the URL of a server that runs until the test ends */
export async function startNats(): Promise<string> {
  const port = await freePort();
  const args = ["--addr", "127.0.0.1", "--port", `${port}`];
  const server = await startProcess({ command: natsServer, args, ready: /Server is ready/ });
  onTestFinished(() => server.stop());
  return `nats://127.0.0.1:${port}`;
}

/** Resolves once the agent has subscribed. Like the real agent, it never replies, but publishes its status. */
export function listenAsAgent(
  server: string,
  address: string,
  onJob: (job: AgentJob, publishStatus: PublishStatus) => unknown,
): Promise<void> {
  const agent = Address.checksum(address);
  const socket = connect(Number(new URL(server).port), "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  socket.write(`CONNECT {"verbose":false}\r\nSUB jobs.dispatch.${agent} 1\r\nPING\r\n`);
  return new Promise((resolve, reject) => {
    const lines = createInterface(socket).on("error", reject);
    lines.on("line", (line) => {
      if (line === "PING") socket.write("PONG\r\n");
      if (line === "PONG") resolve();
      if (!line.startsWith("{")) return;
      const job: AgentJob = JSON.parse(line);
      onJob(job, (status, more = {}) => {
        const fields = { agent_address: agent, job_id: job.job_id, status, timestamp: new Date() };
        const text = JSON.stringify({ ...fields, ...more });
        socket.write(`PUB agent.status ${Buffer.byteLength(text)}\r\n${text}\r\n`);
      });
    });
  });
}

/** The request with which the agent uploads its result. */
export function uploadRequest(origin: string, token: string, content: string): Request {
  const body = new FormData();
  body.set("file", new Blob([content]), "output");
  const headers = { authorization: `Bearer ${token}` };
  return new Request(`${origin}/pinning/pinFileToIPFS`, { method: "POST", headers, body });
}
