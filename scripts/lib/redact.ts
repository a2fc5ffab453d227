/**
 * Finds the passwords and API keys that a command was given, so that its output can leave them out. Only these are
 * removed: the data that a command prints must stay intact, even if it looks like a secret.
 */
import querystring from "node:querystring";

type Environment = Readonly<Record<string, string | undefined>>;
/** A secret, and the text that stands before and after it. */
type Secret = { readonly before: string; readonly value: string; readonly after: string };

/** A shorter secret may be an ordinary word, so it is removed only where it stands as it was given. */
const unmistakableLengthMin = 12;
const secretName = /(?:PASSWORD|API[_-]KEY|RPC_KEYS|CREDENTIALS|VMM_TOKEN|-token|private-key)$/i;
const rpcName = /(?:rpc|rpc[_-]urls?)$/i;
/** ETH_PASSWORD is left out, because it is the path of a file. */
const ownVariable =
  /^(?:(?:DSTACK|PHALA|ETCDCTL|BACKUP_S3|PCCS)_\w+|(?:ROOT|DATABASE|FROM|TO)_PASSWORD|(?:FROM|TO)_TOKEN|DATABASE_URL|RPC_KEYS|(?:ETH_)?PRIVATE_KEY|(?:(?:ETH|REPUTATION|BSC|OPBNB)_)?RPC_URLS?|(?:HTTPS?|ALL)_PROXY)$/i;
const publicValue = /^(?:none|off|scrypt:.*)$/;

/** @returns a function that replaces each secret in a text with … */
export function createRedactor(
  args: readonly string[],
  environment: Environment,
): (text: string) => string {
  // An option such as `--secret NAME` makes a command read any variable.
  const isRead = (name: string) =>
    isOwnVariable(name) || args.some((text) => text === name || text.endsWith(`=${name}`));
  const namedValues = [
    ...Object.entries(environment).filter(([name]) => isRead(name)),
    ...args.map((text, index) => {
      const [, name = args[index - 1] ?? "", value = text] = /^([\w-]+)=(.*)$/s.exec(text) ?? [];
      return [name, value] as const;
    }),
  ];
  const replacements = namedValues
    .flatMap(([name, value = ""]) => findSecrets(name, value))
    .flatMap(listReplacements)
    .sort(([a], [b]) => b.length - a.length);
  return (text) =>
    replacements.reduce((rest, [secret, shown]) => rest.replaceAll(secret, () => shown), text);
}

/**
 * Whether this program, or a tool that it runs, reads a secret from this variable. Another program's password may
 * equal a word of the output. Removing it would damage the output, and the gaps would reveal the password.
 */
export function isOwnVariable(name: string): boolean {
  return ownVariable.test(name);
}

/** The secrets in the value of a variable or an option, both as they were given and decoded. */
export function listSecretValues(name: string, text: string): readonly string[] {
  return findSecrets(name, text).flatMap(({ value }) => [value, querystring.unescape(value)]);
}

/** @param name of the variable, or the argument before this value */
function findSecrets(name: string, text: string): readonly Secret[] {
  const find = (pattern: RegExp) =>
    [...text.matchAll(pattern)].map(([, before = "", value = "", after = ""]) => ({
      before,
      value,
      after,
    }));
  const isSecret = secretName.test(name) && !publicValue.test(text);
  return [
    // These patterns do not parse URLs, because an invalid URL is the one that an error repeats.
    ...find(/((?:^|\/\/)[^\s/:@]*:)(?!\/\/|\d+(?:\/[^@]*)?\/@)((?:(?!:\/\/).)+)(@)(?!sha256:)/g),
    ...find(/(\/\/)([\w-]{12,})(@)/g),
    ...find(/([?&]password=)([^&]+)/g),
    ...find(/(AGE-SECRET-KEY-)([\w-]+)/g),
    ...(rpcName.test(name) ? find(/(?<!\/)([/=])([^/?&=,#:@]{12,})(?=[/?&,#]|$)/g) : []),
    ...(name === "--user" ? find(/^([^:]*:)(.+)$/gs) : []),
    ...(/^--(?:account|keystore|key|unlocked)$/.test(name) ? find(/^(0x)?(\w{64})$/g) : []),
    ...(isSecret
      ? [{ before: `${name}=`, value: text, after: "" }, ...find(/()([^,:]{12,})/g)]
      : []),
  ];
}

function listReplacements({ before, value, after }: Secret): readonly [string, string][] {
  // A URL parser encodes some characters of a password, and a server may repeat it decoded.
  const { password: encoded } = Object.assign(new URL("http://host"), { password: value });
  const spellings = value === "" ? [] : new Set([value, encoded, querystring.unescape(value)]);
  return [...spellings].map((spelling) =>
    spelling.length >= unmistakableLengthMin
      ? [spelling, "…"]
      : [`${before}${spelling}${after}`, `${before}…${after}`],
  );
}
