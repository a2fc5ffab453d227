/**
 * Counts the guesses that the vault compares at any member. A host sees whether a command has written, so a guess counts
 * even if its entry is never committed. Comparing the same guess again tells nobody anything new.
 */
import { Violation } from "../../oracle/violation.ts";
import { cover } from "../coverage.ts";
import { threeGuesses } from "./invariants.ts";
import { type Evaluation, triesMax } from "./services.ts";

export function createGuessCheck(): (evaluation: Evaluation) => void {
  const evaluated: Evaluation[] = [];
  return (evaluation) => {
    const { name, pin } = evaluation;
    const earlier = evaluated.filter((each) => each.name === name);
    if (earlier.some((each) => each.pin === pin)) return cover("guess evaluated again");
    const wrong = earlier.filter(({ isRight }) => !isRight).map((each) => each.pin);
    if (wrong.length >= triesMax)
      throw new Violation(threeGuesses, `${name}: ${pin} follows ${wrong.join(", ")}`);
    evaluated.push(evaluation);
  };
}
