/** Whether a failed operation could still take effect. If that is uncertain, the outcome is `indefinite`. */
export type Outcome = "definite" | "indefinite";

/** An external failure, raised by an adapter. It has a code with its data, and a message that a person can act on. */
export class ClusterError<F extends { readonly code: string }> extends Error {
  override readonly name: string = "ClusterError";
  readonly fault: F;

  constructor(fault: F, message: string, options?: ErrorOptions) {
    super(message, options);
    this.fault = fault;
  }
}

// The libraries that a user's service imports have their own copy of this class, and must recognise the node's errors.
const clusterErrorKey = Symbol.for("dstack-cluster.ClusterError");
Object.defineProperty(ClusterError.prototype, clusterErrorKey, { value: true });
Object.defineProperty(ClusterError, Symbol.hasInstance, { value: isInstance });

/** Subclasses inherit this function, and it leaves their `instanceof` as it is. */
function isInstance(this: unknown, value: unknown): boolean {
  if (this !== ClusterError) return Function.prototype[Symbol.hasInstance].call(this, value);
  return value instanceof Error && clusterErrorKey in value;
}

/** Works for anything that was thrown, even if it cannot be converted to text. */
export function getErrorMessage(error: unknown): string {
  return toBoundedText(() => (error instanceof Error ? readMessage(error) : error));
}

/** If all addresses of a host fail, Node.js throws an error without a message, which holds one error for each. */
function readMessage(error: Error): string {
  if (error instanceof SuppressedError) return describeSuppressed(error, getErrorMessage);
  if (error.message !== "" || !(error instanceof AggregateError)) return error.message;
  return error.errors.map(getErrorMessage).join(", ");
}

/** If both a `using` block and its disposal fail, the error that holds the two has no useful message of its own. */
export function describeSuppressed(
  { suppressed, error }: SuppressedError,
  describeOne: (error: unknown) => string,
): string {
  return `${describeOne(suppressed)}; cleaning up failed too: ${describeOne(error)}`;
}

/** Like `getErrorMessage`, but with the stack trace, for logs. */
export function describe(error: unknown): string {
  return toBoundedText(() => {
    if (error instanceof SuppressedError) return describeSuppressed(error, describe);
    return error instanceof Error ? (error.stack ?? error.message) : error;
  });
}

/** The state is global, because a user's service imports its own copy of this module. */
const showsErrorsKey = Symbol.for("dstack-cluster.showsErrors");

/** Whether errors keep their messages even if those could quote private state. By default they do not. */
export const showsErrors = (): boolean => Reflect.get(globalThis, showsErrorsKey) === true;

/** Only a process that has no real secrets may turn this on. No variable or file may decide it for a deployed node. */
export function setShowsErrors(isOn: boolean): void {
  Reflect.set(globalThis, showsErrorsKey, isOn);
}

/**
 * Prepares an unexpected error for the log, which root reads. JavaScript and libraries quote their input in messages, as
 * `JSON.parse` does, and that may be private state. The node's own faults and the system's errors are returned as they are.
 */
export function concealDefect(error: unknown): unknown {
  if (showsErrors() || error instanceof ClusterError) return error;
  const { syscall, generatedMessage } = Object(error);
  const isOwnAssertion = generatedMessage === false;
  if (typeof syscall === "string" || isOwnAssertion) return error;
  return replaceMessage(error, "the message is withheld, because it could quote private state");
}

/** Returns an error that has only the original's class, its fault's code, and the positions in its stack. */
export function replaceMessage(error: unknown, message: string): Error {
  const replaced = new Error(message);
  let positions: readonly string[] = [];
  try {
    if (error instanceof ClusterError) replaced.message = `${error.fault.code}: ${message}`;
    if (error instanceof Error) {
      replaced.name = Object.getPrototypeOf(error).constructor.name;
      positions = listStackPositions(error);
    }
  } catch {
    // A service may throw an object that throws when it is examined.
  }
  const frames = positions.map((position) => `    at ${position}`);
  replaced.stack = [`${replaced.name}: ${replaced.message}`, ...frames].join("\n");
  return replaced;
}

/** Leaves out the functions' names, because a function can be named after the key under which it is stored. */
export function listStackPositions({ message, stack = "" }: Error): readonly string[] {
  const head = `${message}\n`;
  const frames = stack.includes(head) ? stack.slice(stack.indexOf(head) + head.length) : "";
  const matches = frames.matchAll(/^ {4}at (?:.* \(|async )?((?:file:|node:|\/)\S*:\d+:\d+)\)?$/gm);
  return Array.from(matches, ([, position = ""]) => position);
}

/** Maximum length of an error text. Megabytes of text in a log line or a response would block the node. */
const textLengthMax = 4_096;

function toBoundedText(read: () => unknown): string {
  try {
    const text = String(read());
    if (text.length <= textLengthMax) return text;
    return `${text.slice(0, textLengthMax)}… (truncated from ${text.length} characters)`;
  } catch {
    return "a value that cannot be converted to text";
  }
}

/** Formats a value for a message: quoted, and truncated if it is long. */
export function quoted(value: unknown): string {
  const text = stringifySafely(value);
  return text.length <= 64 ? text : `${text.slice(0, 60)}…`;
}

function stringifySafely(value: unknown): string {
  // JSON would turn Infinity, which `1e999` parses to, into null.
  if (typeof value === "number") return String(value);
  try {
    return JSON.stringify(truncateValue(value, { values: 64 })) ?? String(value);
  } catch {
    // Parsing JSON uses no stack, but serializing does: a few thousand nested arrays exhaust it.
    return "a value nested too deeply to be shown";
  }
}

/** Keeps only the start of a value, because serializing a large value in full is slow. */
function truncateValue(value: unknown, budget: { values: number }): unknown {
  budget.values -= 1;
  if (typeof value === "string") return value.slice(0, 100);
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value))
    return takeFirst(value, budget).map((item) => truncateValue(item, budget));
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const names = takeFirst(Object.keys(value), budget);
  const fields = value as Readonly<Record<string, unknown>>;
  return Object.fromEntries(
    names.map((name) => [name.slice(0, 100), truncateValue(fields[name], budget)]),
  );
}

const takeFirst = <Item>(items: readonly Item[], { values }: { readonly values: number }) =>
  items.slice(0, Math.max(0, values));
