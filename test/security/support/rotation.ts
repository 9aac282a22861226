// Reads the identities of a lab's nodes, and finds out what an identity still opens.

import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";

export function identityDir(lab: TestLab, node: string): string {
  return `${labNodePaths(lab.lab.name, node).stateDir}/node`;
}

export function storedRoots(lab: TestLab, node: string): string {
  return readFileSync(`${identityDir(lab, node)}/ca.pem`, "utf8").trim();
}

/** The IDs of all the service's tasks, each with whether it runs. A restart adds one. */
export function taskStates(lab: TestLab, service: string): Promise<readonly string[]> {
  return lab.until((view) =>
    view
      .tasks(service)
      .map(({ id, status }) => `${id} ${status.state === TaskState.RUNNING}`)
      .sort(),
  );
}

/** Calls m1's listeners from w1 with the key and certificate in `dir`. Returns each call's error code, or "ok". */
export async function callsWith(lab: TestLab, dir: string): Promise<Readonly<Record<string, string>>> {
  const program = fileURLToPath(new URL("./call-with-identity.ts", import.meta.url));
  const m1 = await lab.until((view) => view.nodes().find(({ description }) => description.hostname === "m1")?.id);
  const words = [process.execPath, program, dir, `${identityDir(lab, "w1")}/ca.pem`, lab.address("m1"), m1];
  const { stderr, stdout } = await lab.on("w1", words);
  if (stdout === "") throw new Error(stderr);
  return JSON.parse(stdout) as Record<string, string>;
}
