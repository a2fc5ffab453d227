/** Names the release that a measured app-compose.json matches, and reads its settings. */
import { parse } from "yaml";
import { z } from "zod";
import {
  containerVariables,
  hostSettableVariables,
} from "../../../node/src/config/hostVariables.ts";
import { splitList } from "../../../node/src/lib/list.ts";
import { describeError } from "../../lib/failure.ts";
import { type ClusterValues, findValueProblems } from "../../release/appCompose.ts";
import { parseAppCompose } from "../../release/composeHash.ts";
import { renderReleaseAppCompose } from "../../release/machine.ts";
import { findChangedFields, readKmsCaKey } from "../../release/providerFile.ts";
import { findCheckCommand, readReleases, readTemplate } from "../../release/records.ts";
import type { FileFacts, ReleaseMatch, Unknown } from "./facts.ts";
import { type AppComposeFields, type RecoveredInputs, recoverInputs } from "./recoverInputs.ts";
import { readSettings } from "./settings.ts";

const templateSchema = z.object({
  services: z.object({ node: z.object({ environment: z.record(z.string(), z.string()) }) }),
});

/** These are never recovered as values, so a file that changes one differs from its release. */
const fixedVariables = [...containerVariables, ...hostSettableVariables, "MEASURED_SERVICE"];

/** @param record the path of the file that lists the releases */
export async function examineFile(
  file: string,
  record: string | null,
): Promise<FileFacts | Unknown> {
  let fields: AppComposeFields;
  try {
    fields = parseAppCompose(Buffer.from(file));
  } catch (error) {
    return { unknown: describeError(error) };
  }
  const inputs = recoverInputs(fields);
  if (inputs === null) return { unknown: "its compose file was not written by `app-compose`" };
  const release = await matchRelease(fields, inputs, record).catch((error: unknown) => ({
    unknown: describeError(error),
  }));
  const services = Object.entries(inputs.services).map(([name, { image }]) => ({
    name,
    image: typeof image === "string" ? image : "no image",
  }));
  const kmsCaKey = readKmsCaKey(fields);
  return {
    release,
    ...(kmsCaKey === null ? {} : { kmsCaKey }),
    services,
    settings: readSettings(fields, inputs.values),
  };
}

/** @returns the closest of the releases that have the node's image. @throws RecordError */
async function matchRelease(
  fields: AppComposeFields,
  inputs: RecoveredInputs,
  record: string | null,
): Promise<ReleaseMatch | Unknown> {
  if (record === null) return { unknown: "no record was given" };
  const releases = (await readReleases(record)).filter(({ image }) => image === inputs.nodeImage);
  const matches = await Promise.all(
    releases.map(async ({ version, service, gitCommit, imageId }) => ({
      version,
      ...(service && { service: service.name }),
      gitCommit,
      reproduce: findCheckCommand({ version, imageId, service }),
      changedFields: await compareWithRelease(fields, inputs, { record, release: version }),
    })),
  );
  const [closest] = matches.toSorted((a, b) => a.changedFields.length - b.changedFields.length);
  return closest ?? { unknown: `no release in ${record} has the image ${inputs.nodeImage}` };
}

async function compareWithRelease(
  fields: AppComposeFields,
  { values, furtherServices }: RecoveredInputs,
  { record, release }: { readonly record: string; readonly release: string },
): Promise<readonly string[]> {
  const template = parseAppCompose(await readTemplate(record, release));
  const { gateway_enabled: gateway, public_logs: publicLogs } = fields;
  const source = { record, release, gateway: gateway !== false, publicLogs: publicLogs === true };
  const clusterValues = selectClusterValues(values, template);
  // Rendering puts some values into the text without quoting them, so an invalid one could reproduce any text.
  const rendered =
    findValueProblems(withoutMisreadLists(clusterValues)).length === 0
      ? await renderReleaseAppCompose(source, clusterValues, furtherServices).catch(() => null)
      : null;
  // If the release refuses these inputs, the compose file is not one of its own, but the other fields still matter.
  const expected =
    rendered === null
      ? { ...template, gateway_enabled: source.gateway, public_logs: source.publicLogs }
      : parseAppCompose(Buffer.from(rendered));
  return findChangedFields(fields, expected);
}

/** A file that was rendered up to 0.4.0 may have these lists with other separators, which rendering now quotes. */
function withoutMisreadLists({ CLIENT_CA: _, ...values }: ClusterValues): ClusterValues {
  const lists = Object.entries(values).filter(([name]) => name.endsWith("RPC_URLS"));
  return {
    ...values,
    ...Object.fromEntries(
      lists.map(([name, urls]) => [name, splitList(urls.replace(/[\s;|]/g, ",")).join()]),
    ),
  };
}

/** Selects the values that a cluster may choose with this template. */
function selectClusterValues(values: ClusterValues, template: AppComposeFields): ClusterValues {
  const { docker_compose_file: composeFile } = template;
  const { environment } = templateSchema.parse(parse(String(composeFile))).services.node;
  const names = [...Object.keys(environment), "NODE_MEMORY_LIMIT"].filter(
    (name) => !fixedVariables.includes(name),
  );
  const selected = Object.fromEntries(
    Object.entries(values).filter(([name]) => names.includes(name)),
  );
  // An operator writes `off` for the empty password.
  const { ROOT_PASSWORD: password } = selected;
  return password === "" ? { ...selected, ROOT_PASSWORD: "off" } : selected;
}
