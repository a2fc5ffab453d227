/**
 * Released programs name pages of the manual in their messages, their help and the files that they generate. Those
 * programs cannot be changed, so each page must keep the fact, or link to its new home.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

/** The page that is named, the first release that names it, and a text of what the reader is sent there for. */
const references = [
  ["compose/README.md", "0.1.0", "docs/dstack.md"],
  ["node/src/tee/one-enclave.md", "0.1.0", "## A wallet for each member"],
  ["node/src/tee/threat-model.md", "0.1.0", "## What the host chooses"],
  ["docs/configuration.md", "0.2.0", "| variable | meaning | default |"],
  ["docs/dstack.md", "0.2.0", "skopeo copy"],
  ["docs/jobs.md", "0.2.0", "source name `jobbook`"],
  ["docs/jobs.md", "0.2.0", "over NATS"],
  ["docs/oblivious-requests.md", "0.2.0", "the *relay*"],
  ["docs/ports.md", "0.2.0", "## Shared ports"],
  ["docs/postgres.md", "0.2.0", "--with member.yaml"],
  ["docs/security.md", "0.2.0", "#a-wallet-for-each-member)"],
  ["docs/security.md", "0.2.0", "#what-the-host-chooses)"],
  ["docs/services.md", "0.2.0", "startBlock"],
  ["docs/compose-files.md", "0.3.0", "#projects-in-json)"],
  ["docs/kms-rotation.md", "0.3.0", "## If the old root was removed too early"],
  ["docs/kms-rotation.md", "0.3.0", "upgrade them"],
  ["docs/scheduled-backups.md", "0.3.0", "BACKUP_S3_URL"],
  ["docs/services.md", "0.3.0", "## Write it"],
  ["docs/store.md", "0.3.0", "[permissions](access.md)"],
  ["docs/store.md", "0.3.0", "STORE_MEMORY_QUOTA"],
  ["docs/access.md", "0.4.0", "## Passwords"],
  ["docs/backup.md", "0.4.0", "BACKUP_S3_URL"],
  ["docs/deployments.md", "0.4.0", "#projects-in-json)"],
  ["docs/dstack.md", "0.4.0", "## Step by step"],
  ["docs/dstack.md", "0.4.0", "## What is checked"],
  ["docs/governance.md", "0.4.0", "deploy --governed"],
  ["docs/kms-rotation.md", "0.4.0", "## Rotate the app's key"],
  ["docs/private-state.md", "0.4.0", "## Backups"],
  ["docs/private-state.md", "0.4.0", "PRIVATE_BACKUP_RECIPIENTS"],
  ["docs/troubleshooting.md", "0.4.0", "A member is permanently lost"],
  ["docs/deploy-by-hand.md", "0.5.0", "## Without a gateway"],
  ["docs/kms-rotation.md", "0.5.0", "## On Phala Cloud"],
  ["docs/move.md", "0.5.0", "dstack-cluster move"],
  ["docs/operations.md", "0.5.0", "--public-logs"],
  ["docs/recover.md", "0.5.0", "--last-signed"],
  ["docs/recover.md", "0.5.0", "--recover"],
  ["docs/reference/deploy.md", "0.5.0", "## What is checked"],
  ["docs/reference/effects.md", "0.5.0", "## After a recovery"],
  ["docs/reference/errors.md", "0.5.0", "## Permits for a cold start"],
  ["docs/reference/events.md", "0.5.0", "startBlock"],
  ["docs/reference/recovery.md", "0.5.0", "## Rotated keys"],
  ["docs/reference/rehearsal.md", "0.5.0", "--recover"],
  ["docs/reference/standby.md", "0.5.0", "PRIVATE_BACKUP_RECIPIENTS"],
  ["docs/reference/workers.md", "0.5.0", "NATS"],
  ["docs/services.md", "0.5.0", "--image"],
  ["docs/timelock.md", "0.5.0", "--timelock"],
  ["docs/operations.md", "0.6.0", "## Change the OS image"],
  ["docs/recover.md", "0.6.0", "permit-cold-start"],
  ["docs/reference/access.md", "0.6.0", "## Obstacles"],
  ["docs/reference/connect.md", "0.6.0", "## Pin the members' code"],
  ["docs/sidecar.md", "0.6.0", "--attest"],
] as const;

test.each(references)("%s, which %s names, leads to %j", (page, _release, fact) => {
  expect(readOrFollow(page)).toContain(fact);
});

/** The page's text. For a page that is only a heading and a link, the text of the page that it links to. */
function readOrFollow(page: string): string {
  const text = readFileSync(page, "utf8");
  const [, target] = /^# .*\n\nSee \[.*?\]\(([^)#]+).*\n$/.exec(text) ?? [];
  return target === undefined ? text : readFileSync(join(dirname(page), target), "utf8");
}
