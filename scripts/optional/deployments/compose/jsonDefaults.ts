/**
 * Version 0.2.0 took projects only as JSON. It restarted every service, and ran no image's health check. With Compose's
 * defaults instead, an unchanged script could leave a server down after a crash, or have a worker stopped for failing
 * a check that its image has for the web server. So JSON keeps both defaults, unless a `depends_on` needs Compose's.
 */
import type { ComposeFile, Condition, Findings, Service } from "./schema.ts";

export function withJsonDefaults(
  file: ComposeFile,
  name: string,
  service: Service,
  findings: Findings,
): Service {
  const isAwaited = (condition: Condition) =>
    Object.values(file.services ?? {}).some(
      ({ depends_on }) => depends_on?.[name]?.condition === condition,
    );
  const hasRestart = (service.restart ?? service.deploy?.restart_policy?.condition) !== undefined;
  const restartsAlways = !hasRestart && !isAwaited("service_completed_successfully");
  const skipsImageCheck = service.healthcheck === undefined && !isAwaited("service_healthy");
  if (restartsAlways) {
    findings.note('In JSON, `restart` is `always` by default. Set it to "no" for a one-off task');
  }
  if (skipsImageCheck) findings.note("In JSON, an image's own health check is not run by default");
  return {
    ...service,
    ...(restartsAlways && { restart: "always" }),
    ...(skipsImageCheck && { healthcheck: { disable: true } }),
  };
}
