/**
 * A grant by app id is a grant for the compose hash zero. All versions that the app's own contract allows sign in under
 * that one name, `APP_ID/00…0`.
 *
 * The name is not a wildcard in the lookup of roles. Otherwise root could create the user of a removed version, which
 * would inherit the role `private`.
 */

export const anyVersionHash = "0".repeat(64);
const suffix = `/${anyVersionHash}`;
export const appIdLength = 40;

/** @param appId lower-case hex without 0x */
export function toAnyVersionUser(appId: string): string {
  return appId + suffix;
}

export function isAnyVersionUser(user: string): boolean {
  return user.length === appIdLength + suffix.length && user.endsWith(suffix);
}

/**
 * The name under which a version signs in. Its exact grant comes first, then its app's grant by id, and only then a user
 * that root has created.
 *
 * @param grants all that the cluster's contract lists
 */
export function chooseWorkloadUser(
  grants: readonly { readonly user: string }[],
  { appId, composeHash }: { readonly appId: string; readonly composeHash: string },
): string {
  const exact = `${appId}/${composeHash}`;
  const isGranted = (name: string) => grants.some(({ user }) => user === name);
  return [exact, toAnyVersionUser(appId)].find(isGranted) ?? exact;
}
