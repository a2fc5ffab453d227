import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { type Instance, tdReport } from "../instance.ts";
import { aggregatedMeasurement } from "../measurement/aggregate.ts";
import { compactEventLog, fullEventLog } from "../measurement/eventLog.ts";
import { vmConfig } from "../measurement/osImage.ts";
import { reportDataBytes, type TdReport } from "../quote/layout.ts";

/** An agent does not verify its own platform, so it hashes an empty platform id. */
export const unverifiedDeviceId = sha256(new Uint8Array());

const platforms = {
  "0.5": { cloud_vendor: "", cloud_product: "" },
  "0.6": { cloud_vendor: "Dstack", cloud_product: "dstack" },
};

/** Info: the identity of this instance. `tcb_info` and `vm_config` are JSON text inside JSON. */
export function info(instance: Instance): Readonly<Record<string, string>> {
  const { app } = instance;
  const report = tdReport(instance, new Uint8Array(reportDataBytes));
  const { agentVersion, image } = app.settings;
  return {
    app_id: bytesToHex(app.appId),
    instance_id: bytesToHex(instance.instanceId),
    app_cert: instance.demoCertificate.chain.join("\n"),
    tcb_info: tcbInfo(instance, report),
    app_name: app.compose.appName,
    device_id: bytesToHex(unverifiedDeviceId),
    mr_aggregated: bytesToHex(aggregatedMeasurement(report)),
    os_image_hash: bytesToHex(image.osImageHash),
    key_provider_info: app.keyProviderInfo,
    compose_hash: bytesToHex(app.composeHash),
    vm_config: vmConfig(app.settings),
    ...(agentVersion.reportsVersion ? platforms[agentVersion.series] : {}),
  };
}

/**
 * Version: returns the emulated agent's version, and an all-zero git revision, which no build of the real agent has.
 */
export function version(instance: Instance): { readonly version: string; readonly rev: string } {
  return { version: instance.app.settings.agentVersion.text, rev: `git:${"0".repeat(20)}` };
}

/** GpuInfo: the evidence of the machine's GPUs, which is empty because it has none. */
export function gpuInfo(): { readonly attestation: string } {
  return { attestation: "" };
}

function tcbInfo(instance: Instance, report: TdReport): string {
  const { app } = instance;
  const [rtmr0, rtmr1, rtmr2, rtmr3] = report.rtmrs.map((register) => bytesToHex(register));
  const formatLog = app.settings.agentVersion.series === "0.6" ? compactEventLog : fullEventLog;
  const fields = {
    mrtd: bytesToHex(report.mrtd),
    rtmr0,
    rtmr1,
    rtmr2,
    rtmr3,
    mr_aggregated: bytesToHex(aggregatedMeasurement(report)),
    os_image_hash: bytesToHex(app.settings.image.osImageHash),
    compose_hash: bytesToHex(app.composeHash),
    device_id: bytesToHex(unverifiedDeviceId),
    event_log: formatLog(instance.events),
    app_compose: app.compose.text,
  };
  return JSON.stringify(fields, null, 2);
}
