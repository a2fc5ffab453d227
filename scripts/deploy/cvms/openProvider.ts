/** Opens the provider of a deployment's CVMs. */
import { defaultTransport } from "../../clusterAccess/transport.ts";
import type { Deployment } from "../../deploymentState/deployment.ts";
import type { DeployOptions } from "../options.ts";
import { type Recorder, recordProvider } from "../report/recorder.ts";
import { openPhala } from "./phala.ts";
import type { Provider } from "./provider.ts";
import { openVmm } from "./vmm.ts";

/** Without VMMs it is Phala Cloud. @throws UsageError */
export function openProvider(
  deployment: Deployment,
  {
    dir,
    vmm: urls,
    recorder,
  }: Pick<DeployOptions, "dir" | "vmm"> & { readonly recorder?: Recorder | undefined },
  environment: NodeJS.ProcessEnv,
): Promise<Provider> {
  async function open(send: typeof fetch): Promise<Provider> {
    const options = { ...deployment, dir, environment, fetch: send };
    return urls === undefined ? await openPhala(options) : openVmm({ ...options, urls });
  }
  const send = urls === undefined ? fetch : defaultTransport.fetch;
  return recorder === undefined ? open(send) : recordProvider(recorder, deployment, send, open);
}
