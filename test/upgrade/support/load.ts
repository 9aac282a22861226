// Sends steady load to a lab from outside its nodes and collects the results.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { switchNamespace } from "../../../deploy/lab/lab.ts";

const PROGRAM = fileURLToPath(new URL("./caller.ts", import.meta.url));

export interface Met {
  readonly answered: number;
  /** A line for each call that failed. */
  readonly failures: readonly string[];
}

export class Load {
  readonly #child: ChildProcess;
  #output = "";

  /** Calls the URLs from the lab's switch, as an external client. */
  constructor(lab: string, urls: readonly string[]) {
    const words = [`--net=/run/netns/${switchNamespace(lab)}`, "--", process.execPath, PROGRAM, ...urls];
    this.#child = spawn("nsenter", words, { stdio: ["pipe", "pipe", "inherit"] });
    this.#child.stdout?.setEncoding("utf8").on("data", (text: string) => (this.#output += text));
  }

  /** The failures so far. */
  get failures(): readonly string[] {
    return this.#output.split("\n").filter((line) => line !== "" && !line.startsWith("answered "));
  }

  async end(): Promise<Met> {
    const closed = once(this.#child, "close");
    this.#child.stdin?.end();
    await closed;
    return { answered: Number(/^answered (\d+)$/m.exec(this.#output)?.[1] ?? 0), failures: this.failures };
  }
}
