/**
 * Generates the page of alerts from Prometheus's rules. An alert's condition is the comment above it, because an
 * annotation would be sent with every notification.
 */
import { parse } from "yaml";
import { z } from "zod";
import { type Pages, readText } from "./files.ts";
import { formatPage, formatTable } from "./markdown.ts";
import { escapeText, formatCode, rebaseLinks } from "./text.ts";

const path = "docs/reference/alerts.md";
const rulesPath = "compose/monitoring/rules.yaml";

const introduction = `These are the alerts in \`${rulesPath}\`. Each fires once its condition has held for the time in the
column "after". [Monitoring](docs/operate/monitoring.md) shows how to install them, and [Metrics](docs/reference/metrics.md) describes what they measure.
[Troubleshooting](docs/operate/troubleshooting.md#writes-have-stopped) explains what to do in each state in which writes stop.`;

const ruleSchema = z.object({
  alert: z.string(),
  for: z.string().default("0s"),
  labels: z.object({ severity: z.string() }),
  annotations: z.object({ description: z.string().default("") }),
});
const fileSchema = z.object({
  groups: z.array(z.object({ name: z.string(), rules: z.array(ruleSchema) })),
});

export function generateAlertsPage(): Pages {
  const page = formatPage("Alerts", rulesPath, [
    introduction,
    ...formatAlerts(readText(rulesPath)),
  ]);
  return new Map([[path, rebaseLinks(page, path)]]);
}

/** @returns a heading and a table for each group of rules */
export function formatAlerts(rulesFile: string): readonly string[] {
  return fileSchema.parse(parse(rulesFile)).groups.flatMap(({ name, rules }) => {
    const rows = rules.map((rule) => [
      formatCode(rule.alert),
      readCondition(rulesFile, rule.alert),
      rule.for,
      rule.labels.severity,
      formatAdvice(rule.annotations.description),
    ]);
    return [
      `## ${name.replace(/^./, (letter) => letter.toUpperCase())}`,
      formatTable([["alert", "condition", "after", "severity", "advice"], ...rows]),
    ];
  });
}

function readCondition(rulesFile: string, alert: string): string {
  const [, comment] = new RegExp(`((?:^ *#.*\n)+) *- alert: ${alert}$`, "m").exec(rulesFile) ?? [];
  if (comment !== undefined) return comment.replace(/^ *#/gm, "").trim();
  throw new Error(
    `The alert ${alert} has no condition. State it in a comment above the alert in ${rulesPath}.`,
  );
}

/** Leaves out sentences that Prometheus fills in when the alert fires. */
function formatAdvice(description: string): string {
  const sentences = description.split(/(?<=\.) /);
  return escapeText(sentences.filter((sentence) => !sentence.includes("{{")).join(" "));
}
