/** What `run` says about a Compose project before it starts anything: where the cluster differs from Compose. */
import { deploymentSpec } from "../../../../node/src/optional/deployments/spec.ts";
import type { ComposeService } from "./project.ts";
import type { SpecInput } from "./service.ts";

/** @param services with the command line's options applied to their settings */
export function formatNotes(services: readonly ComposeService[]): readonly string[] {
  const namesByNote = new Map<string, Set<string>>();
  const taskNames = services
    .flatMap(({ dependencies }) => dependencies)
    .flatMap(({ name, condition }) => (condition === "service_completed_successfully" ? name : []));
  for (const { name, settings, notes } of services) {
    for (const note of [...listDifferences(settings, taskNames.includes(name)), ...notes]) {
      namesByNote.getOrInsertComputed(note, () => new Set()).add(name);
    }
  }
  const passedOver = [...new Set(services.flatMap((service) => service.passedOver))].sort();
  const isStillName = passedOver.includes("container_name") && services.length > 1;
  const reassurance = isStillName ? " A container_name still works as a host name." : "";
  return [
    ...(passedOver.length > 0 ? [`Passed over: ${passedOver.join(", ")}.${reassurance}`] : []),
    "Unlike under Compose, replicas have an init process, at most 512 processes, and no sudo, chroot or raw sockets.",
    ...[...namesByNote].map(([note, names]) => `${[...names].join(", ")}: ${note}.`),
  ];
}

function* listDifferences(settings: SpecInput, isTask: boolean) {
  const { resources = {}, policy, health, volumes = [], files = [] } = settings;
  const defaults = deploymentSpec.shape.resources.parse(undefined);
  if (resources.memoryMb === undefined) {
    yield `Memory is limited to ${defaults.memoryMb} MB. Set mem_limit for more`;
  }
  if (resources.cpu === undefined) yield `CPUs are limited to ${defaults.cpu}. Set cpus for more`;
  if (policy?.restart === "never" && !isTask) {
    yield "Not restarted after it exits, as under Compose. Set `restart: always` for a server";
  }
  if (health) {
    const check = health.kind === "image" ? "its image's health check, if any" : "its health check";
    yield `A replica is ${policy?.restart === "never" ? "stopped" : "restarted"} if it keeps failing ${check}`;
  }
  if (volumes.length > 0) yield "Volumes stay on one member. While it is down, the service waits";
  if (files.some(({ kind }) => kind === "file")) {
    yield "Mounted files are copied now, and anyone who may read the store can read them";
  }
}
