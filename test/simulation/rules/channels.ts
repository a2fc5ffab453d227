/** Rules without which a faulty endpoint costs a member its channels. */
import type { Rule } from "./rule.ts";

const chainProgress = "../runtime/contract/chainProgress.ts";

export const channelRules: readonly Rule[] = [
  {
    name: "an admission stays until a read replaces it",
    section: "14.2",
    edits: [
      {
        file: "../runtime/contract/knownAdmissions.ts",
        find: "!isReplaced(entry)",
        replace: "!isReplaced(entry) && entry.isStored === read.isStored",
      },
    ],
    threatens: "liveness",
  },
  {
    name: "a block beyond a stuck endpoint is judged as without the chain",
    section: "14.4",
    edits: [{ file: chainProgress, find: "progress.lagMs > lagMsMax", replace: "false" }],
    threatens: "liveness",
  },
  {
    name: "a stuck endpoint may have missed a reorganisation",
    section: "14.4",
    edits: [{ file: chainProgress, find: " && !isOnOtherBranch", replace: "" }],
    threatens: "liveness",
  },
  {
    name: "a node whose endpoint is stuck names a block that another has read",
    section: "14.5",
    edits: [{ file: chainProgress, find: "[...later, own]", replace: "[own]" }],
    threatens: "liveness",
  },
];
