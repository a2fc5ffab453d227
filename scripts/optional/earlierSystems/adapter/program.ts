/** The program that the adapter runs for the jobs of its clients. */
/** The image or module that the client's jobs run. Jobs of the legacy systems do not name a program. */
export type Program = { readonly image?: string; readonly module?: string };
