/** Reads lists of any length: each item is passed on as it arrives, and none is kept. */
import { countJsonValues } from "../../runtime/lib/jsonValues.ts";

/** @returns whether more items are wanted */
export type TakeItem = (item: unknown) => boolean;

/** Maximum length of one item. The gas limit of a block allows an event of a few megabytes. */
const itemLengthMax = 32 * 1024 * 1024;
const itemValuesMax = 32_768;

const listStart = /^[^[]*"result"\s*:\s*\[/;
const emptyResponse = '{"result":[]}';

/**
 * Passes each item of `{…, "result": [item, …]}` to `takeItem`. Like event logs, the items must be objects without
 * nested objects, and without braces in their strings.
 *
 * @param response the response body, in chunks
 * @returns the response without its items; unchanged if it has no such list
 * @throws Error if an item is too large, truncated, or not JSON
 */
export async function takeItems(
  response: AsyncIterable<string>,
  takeItem: TakeItem,
): Promise<string> {
  let [text, isInList] = ["", false];
  for await (const chunk of response) {
    text += chunk;
    const listStartMatch = isInList ? null : listStart.exec(text);
    if (listStartMatch !== null) text = text.slice(listStartMatch[0].length);
    isInList ||= listStartMatch !== null;
    const lengthMax = isInList ? itemLengthMax : itemValuesMax;
    if (text.length > lengthMax)
      throw new Error(`an item, or a response without a list, exceeds ${lengthMax} characters`);
    if (!isInList) continue;
    let from = 0;
    for (let end = text.indexOf("}"); end >= 0; end = text.indexOf("}", from)) {
      const item = text.slice(from, end + 1).replace(/^[\s,]+/, "");
      from = end + 1;
      // The list is complete, and so is the response.
      if (item.startsWith("]")) return emptyResponse;
      if (!takeItem(parseItem(item))) return emptyResponse;
    }
    text = text.slice(from);
  }
  if (isInList) throw new Error("the response was truncated");
  return text;
}

function parseItem(text: string): unknown {
  // Brackets take the longest to parse, and each counts as a value.
  if (text.length > itemValuesMax && countJsonValues(Buffer.from(text)) > itemValuesMax)
    throw new Error(`an item has more than ${itemValuesMax} values`);
  return JSON.parse(text);
}
