// Runs `npm run demo -- --dashboard` until the test file ends.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { ROOT } from "../../support/source-tree.ts";

export const DEMO_MAIN: string = `${ROOT}deploy/packaging/demo/main.ts`;

export interface Demo {
  /** Signs in to the dashboard. */
  readonly link: string;
  /** Acts as Ctrl-C, and returns the exit code and signal. */
  readonly interrupt: () => Promise<unknown>;
}

export async function startDemo(): Promise<Demo> {
  const demo = spawn(process.execPath, [DEMO_MAIN, "--dashboard"], { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(demo, "exit");
  const interrupt = (): Promise<unknown> => {
    demo.kill("SIGINT");
    return exited;
  };
  after(interrupt);
  const link = await new Promise<string>((resolve, reject) => {
    createInterface(demo.stdout)
      .on("line", (line) => line.includes("#sign-in=") && resolve(line.trim()))
      .on("close", () => reject(new Error("the demo printed no link")));
  });
  return { link, interrupt };
}
