// Connects the CLI's streams and terminal to a container or exec until its output ends or the user detaches.

import { DetachKeys } from "../../docker/json/detach-keys.ts";
import type { Hijacked, TerminalSize } from "../../client/api/containers.ts";
import type { Context } from "../context.ts";
import { showOutput } from "./output.ts";
import { makeRaw, releaseInput, terminalSize } from "../terminal.ts";

export interface Session {
  readonly connection: Hijacked;
  readonly resize: (size: TerminalSize) => Promise<void>;
  readonly tty: boolean;
  readonly stdin: boolean;
  readonly detachKeys: string | undefined;
}

export async function runSession(context: Context, session: Session): Promise<"ended" | "detached"> {
  const { connection, stdin, tty } = session;
  const resize = (): void => {
    // Resizing fails if the process has just exited.
    session.resize(terminalSize(context)).catch(() => undefined);
  };
  if (tty && context.stdout.isTTY === true) {
    context.stdout.on("resize", resize);
    resize();
  }
  const detached = new Promise<"detached">((resolve) => {
    if (stdin) feed(context, session, () => resolve("detached"));
  });
  try {
    const shown = showOutput(context, connection.output, { tty, marksEnd: connection.marksEnd === true });
    return (await Promise.race([shown, detached])) ?? "ended";
  } finally {
    context.stdout.removeListener("resize", resize);
    if (stdin) releaseInput(context);
    connection.input.destroy();
  }
}

function feed(context: Context, { connection, detachKeys, tty }: Session, detach: () => void): void {
  if (!tty) {
    context.stdin.pipe(connection.input);
    return;
  }
  makeRaw(context);
  const keys = DetachKeys.of(detachKeys ?? "");
  context.stdin.on("data", (typed: Buffer) => {
    const { passed, isDetached } = keys.take(typed);
    connection.input.write(passed);
    if (isDetached) detach();
  });
}
