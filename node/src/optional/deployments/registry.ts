/** The registry of an image. */

/** Returns `registry.example:5000` for `registry.example:5000/team/web:1`. */
export function parseRegistry(image: string): string {
  const [first = "", ...rest] = image.split("/");
  // Engines use the same rule to tell a registry from a user of Docker Hub.
  return rest.length > 0 && /[.:]|^localhost$/.test(first) ? first : "index.docker.io";
}

/**
 * The owner string to which a registry login is sealed. It ensures that the login can be decrypted only for this
 * deployment and registry, and never as environment variables.
 */
export const loginOwner = (name: string, image: string): string =>
  `${name}@${parseRegistry(image)}`;
