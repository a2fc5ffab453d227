/** Refuses YAML whose aliases multiply. Compose expands them without a limit, so a few lines can occupy it for hours. */
import { isAlias, isCollection, isNode, isPair, parseAllDocuments } from "yaml";
import { UsageError } from "../../../lib/command.ts";
import { findYamlExcess } from "../../../lib/yamlSize.ts";

const valuesMax = 100_000;
/** The parser needs much memory for long scalars too. Longer files have only the time limit. */
const checkedLengthMax = 1_048_576;

/** Every other problem of the text is left to Compose. @throws UsageError */
export function requireFewAliases(path: string, text: string): void {
  const excess = findYamlExcess(text);
  if (excess !== null) throw new UsageError(`--file ${path}: ${excess}`);
  if (!text.includes("*") || text.length > checkedLengthMax) return;
  const valuesByAnchor = new Map<string, number>();

  /** An anchor precedes its aliases, so one pass is enough. */
  function countValues(node: unknown): number {
    if (isAlias(node)) return valuesByAnchor.get(node.source) ?? 1;
    if (isPair(node)) return countValues(node.key) + countValues(node.value);
    const items: readonly unknown[] = isCollection(node) ? node.items : [];
    const count = items.reduce<number>((sum, item) => sum + countValues(item), 1);
    if (isNode(node) && node.anchor !== undefined) valuesByAnchor.set(node.anchor, count);
    return count;
  }

  const documents = parseAllDocuments(text, { uniqueKeys: false });
  if (documents.every(({ contents }) => countValues(contents) <= valuesMax)) return;
  throw new UsageError(
    `--file ${path}: it is too large once its aliases are expanded; expected at most ${valuesMax} values`,
  );
}
