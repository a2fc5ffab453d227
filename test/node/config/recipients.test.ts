import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { schema } from "../../../node/src/config/schema.ts";
import { createEncrypter } from "../../../node/src/runtime/backup/encrypt.ts";
import { collectValues } from "../../../scripts/release/clusterValues.ts";

const createRecipient = async () => identityToRecipient(await generateIdentity());

test.each(["\n", "\r\n", ",\n", "\n\n# Anna, operations\n"])(
  "recipients may be separated by %j",
  async (separator) => {
    const recipients = [await createRecipient(), await createRecipient()];
    const text = `${recipients.join(separator)}\n`;
    expect(schema.shape.BACKUP_RECIPIENTS.parse(text)).toEqual(recipients);
    expect(collectValues(`BACKUP_RECIPIENTS=${text}`)).toEqual({
      BACKUP_RECIPIENTS: recipients.join(","),
    });
  },
);

test("a plugin's recipient is refused with the form that works for a hardware token", async () => {
  await expect(createEncrypter([`age1yubikey1${"q".repeat(59)}`])).rejects.toThrow(
    "members run no plugins of age; for a hardware token, use its recipient of the form age1tag1…",
  );
});

test.each([
  [
    "BACKUP_S3_URL",
    "s3://my_backups",
    "lower-case letters, digits, dots and hyphens, and a prefix",
  ],
  ["BACKUP_S3_ENDPOINT", "https://s3.example/storage", "stores below a path are not supported"],
] as const)("the refusal of %s=%s names the rule that it breaks", (name, value, rule) => {
  expect(schema.shape[name].safeParse(value).error?.message).toContain(rule);
});
