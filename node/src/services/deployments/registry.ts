/** The registry of an image. */

/** Returns `registry.example:5000` for `registry.example:5000/team/web:1`. */
export function parseRegistry(image: string): string {
  const [first = "", ...rest] = image.split("/");
  // Engines use the same rule to tell a registry from a user of Docker Hub.
  return rest.length > 0 && /[.:]|^localhost$/.test(first) ? first : "index.docker.io";
}

/** The owner for whom a login is sealed. It only opens for this deployment and registry, and never as variables. */
export const loginOwner = (name: string, image: string): string =>
  `${name}@${parseRegistry(image)}`;
