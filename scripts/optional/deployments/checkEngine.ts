import { findWorkloadHost } from "../../../node/src/optional/deployments/member/findWorkloadHost.ts";
import { type Diagnosis, failure, healthy } from "../../diagnoses/diagnosis.ts";
import { describeError } from "../../lib/failure.ts";

/** Queries the engine as a node does before it runs deployments. Nothing is created. */
export async function checkEngine(socket: string): Promise<readonly Diagnosis[]> {
  const check = "container engine";
  try {
    const { capacity } = await findWorkloadHost(socket, {
      endpoint: "http://127.0.0.1",
      folder: "/",
    });
    return [
      healthy(check, `${socket} offers ${capacity.cpu} processors and ${capacity.memoryMb} MB`),
    ];
  } catch (error) {
    const remedy = "expected Docker at DOCKER_SOCKET, and a user who may open that socket";
    return [failure(check, describeError(error), remedy)];
  }
}
