/** Starting points in which a member is absent: it is suspended, or the owner permits a cold start without it. */

const serving = ["call A1 B1", "call A1 C1", "call A1 B1"];
const appended = [...serving, "suspend C at A1"];
const committed = [...appended, "call A1 B1"];
const proof = ["prove the suspension of C at A1", "call A1 B1"];
const proved = [...committed, ...proof];
/** B and C go on behind the back of A, which holds C's suspension. */
const permitted = [...proved, "elect B", "wait B1 without A, with a permit", "call B1 C1"];

const withOthers = ["call A1 B1", "call A1 C1"];
const twoOfFiveProved = [
  ...[...withOthers, "call A1 D1", "call A1 E1", "call A1 B1"],
  ...["suspend E at A1", ...withOthers, "prove the suspension of E at A1"],
  ...["suspend D at A1", ...withOthers, "prove the suspension of D at A1", ...withOthers],
];

/** A boot starts, at a bad host on any disk, and the leader may ask for a cold start without some members. */
const rollback = { absences: 1, restarts: 1, copies: 1 };

export const absenceSchedules = {
  "the owner may permit a cold start": {
    bad: "B",
    moves: [...serving, "write A1", "call A1 B1", "restart C", "elect B", "call B1 A1"],
    bounds: { permits: 1, restarts: 1, copies: 1 },
  },
  "a host turns bad after a permit": {
    bad: "B",
    moves: [...serving, "restart B", "wait A1 without C, with a permit", "call A1 B2"],
    bounds: rollback,
  },
  "a leader may suspend a member": {
    moves: serving,
    bounds: { absences: 1, suspensions: 1, restarts: 1 },
  },
  "a suspension was never committed": {
    bad: "B",
    moves: [...appended, "elect B", "call B1 C1", "write B1", "call B1 C1"],
    bounds: rollback,
  },
  "a suspension is committed": { bad: "A", moves: committed, bounds: rollback },
  "a suspension is proved": { bad: "B", moves: proved, bounds: { ...rollback, writes: 1 } },
  "a host lies to its node during a suspension": {
    bad: "A",
    moves: proved,
    bounds: { absences: 1, restarts: 1, lies: 1 },
  },
  "a deposed leader is suspended": {
    bad: "B",
    moves: [
      ...[...serving, "elect B", "call B1 C1", "suspend A at B1", "call B1 C1"],
      ...["prove the suspension of A at B1", "call B1 C1", "clone B on an old disk"],
    ],
    bounds: { absences: 1, reads: 1 },
  },
  "a suspended boot returns, and an old ack of it is late": {
    bad: "A",
    moves: [
      ...[...serving, "call A1 C1 to append, the next is late"],
      ...["suspend C at A1", "call A1 B1", ...proof, "call A1 C1", "call A1 C1"],
      "clone A on a blank disk",
    ],
    bounds: { absences: 1, reads: 1 },
  },
  "a suspended member returns with a new boot": {
    bad: "A",
    moves: [...proved, "back up A", "restart C"],
    bounds: rollback,
  },
  "a suspended member returns with two boots": {
    bad: "C",
    moves: [...proved, "clone C"],
    bounds: { mandates: 1 },
  },
  "a cold start without a suspended member is interrupted": {
    moves: [...proved, "restart B", "wait A1 without C"],
    bounds: { absences: 1, restarts: 1, cuts: 1 },
  },
  "a permit has brought a suspended member back": {
    bad: "B",
    moves: [...permitted, "write B1", "call B1 C1"],
    bounds: rollback,
  },
  "a host may hide the cold start that ended a suspension": {
    bad: "B",
    moves: [
      ...[...permitted, "write B1", "call B1 C1"],
      "restart B on an old disk, shown the contract without cold start 1",
    ],
    bounds: { absences: 1, lies: 1 },
  },
  "a member joins while another is suspended": {
    bad: "A",
    moves: [
      ...[...proved, "join D", "call A1 D1", "call A1 B1", "wait A1 without C"],
      ...["call A1 B1", "call A1 D1", "restart A on an old disk"],
    ],
    bounds: { absences: 1, restarts: 1 },
  },
  "a suspended member is removed": {
    bad: "A",
    moves: [...proved, "leave C", "wait A1 without C"],
    bounds: { ...rollback, permits: 1 },
  },
  "two members of five are suspended": {
    memberCount: 5,
    bad: "AB",
    moves: [...twoOfFiveProved, "restart B on a blank disk", "restart A on a blank disk"],
    bounds: { absences: 1 },
  },
};
