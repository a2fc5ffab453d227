/**
 * A list of changes in the order in which they were made. Changes are added and undone at the end, and dropped from the
 * beginning.
 *
 * They are kept in blocks, because growing an array of a million items copies it, which blocks the process.
 */
const blockLength = 4096;

export type Changes<Change> = {
  readonly blocks: (Change | undefined)[][];
  /** Positions count from the first change ever made. Changes before `begin` have been dropped. */
  begin: number;
  end: number;
};

export function noChanges<Change>(): Changes<Change> {
  return { blocks: [], begin: 0, end: 0 };
}

/** @returns undefined when the change has been dropped, or has not been made yet */
export function changeAt<Change>(changes: Changes<Change>, position: number): Change | undefined {
  return position < changes.begin
    ? undefined
    : findBlock(changes, position)?.[position % blockLength];
}

export function add<Change>(changes: Changes<Change>, change: Change): void {
  const { blocks, end } = changes;
  if (end % blockLength === 0) blocks.push([change]);
  else findBlock(changes, end)?.push(change);
  changes.end += 1;
}

export function replaceAt<Change>(
  changes: Changes<Change>,
  position: number,
  change: Change,
): void {
  const block = findBlock(changes, position);
  if (block !== undefined) block[position % blockLength] = change;
}

export function removeLast<Change>(changes: Changes<Change>): void {
  const { blocks } = changes;
  const last = blocks.at(-1);
  last?.pop();
  if (last?.length === 0) blocks.pop();
  changes.end -= 1;
}

/** Forgets the change at `begin`. */
export function forgetFirst(changes: Changes<unknown>): void {
  const [first] = changes.blocks;
  if (first !== undefined) first[changes.begin % blockLength] = undefined;
  changes.begin += 1;
  if (changes.begin % blockLength === 0) changes.blocks.shift();
}

function findBlock<Change>({ blocks, begin }: Changes<Change>, position: number) {
  return blocks[Math.floor(position / blockLength) - Math.floor(begin / blockLength)];
}
