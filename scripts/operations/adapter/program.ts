/** The program that the adapter runs for the jobs of its clients. */
/** What the client's jobs run. Jobs of earlier systems name no program. */
export type Program = { readonly image?: string; readonly module?: string };
