// Reads the Raft group of a lab, and waits for the output of commands.

import type { TestLab } from "../../cluster/support/test-lab.ts";
import { bound, eventually } from "../../cluster/support/timeouts.ts";

/** Repeats a command on a node until its output matches, and returns that output. */
export function untilPrints(lab: TestLab, [node = "", ...words]: readonly string[], pattern: RegExp): Promise<string> {
  let output = "";
  return eventually(
    async () => {
      const { stderr, stdout } = await lab.tsswarm(node, words);
      output = stdout + stderr;
      return pattern.test(output) ? output : undefined;
    },
    () => `${words.join(" ")} on ${node} prints ${pattern}, not ${output}`,
    { boundMs: 60_000 },
  );
}

/** Waits for these members, such as "m1 m2 m3 (w1)". A learner is in parentheses. */
export async function untilMembers(lab: TestLab, expected: string): Promise<void> {
  let found = "";
  await eventually(
    async () => {
      const { managerList } = await lab.local(lab.entryNode).info({}, { signal: bound() });
      const names = lab.lab.nodes.flatMap(({ address, name }) => {
        const member = managerList.find(({ addr }) => addr.startsWith(`${address}:`));
        return member === undefined ? [] : member.learner ? `(${name})` : name;
      });
      found = names.join(" ");
      return found === expected ? true : undefined;
    },
    () => `the members are ${expected}, not ${found}`,
    { boundMs: 60_000 },
  );
}
