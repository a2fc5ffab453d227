/** The options that name a cluster's members. A command that takes one of them takes both. */
import { type Command, Option } from "commander";
import { httpUrl, urls } from "../lib/arguments.ts";

export type MemberOptions = {
  readonly cluster?: readonly string[];
  readonly url?: string;
};

/** @param member what a URL leads to, for the help */
export function withMemberOptions(command: Command, member = "a member"): Command {
  return command
    .option("--url <url>", `the URL of ${member} (default: the local cluster's)`, httpUrl)
    .addOption(
      new Option("--cluster <urls>", "or several URLs, separated by commas")
        .argParser(urls)
        .conflicts("url"),
    );
}

/** @returns `undefined` if neither option is given */
export function namedMembers({ cluster, url }: MemberOptions): readonly string[] | undefined {
  return url === undefined ? cluster : [url];
}
