// `tsswarm attach`, and attachment for `run` and `start`. Forwards streams and signals, and exits with the container's
// exit code.

import type { Command } from "commander";
import { preconditionError } from "../../../proto/base/errors.ts";
import { DetachKeys } from "../../docker/json/detach-keys.ts";
import type { ContainerDetails } from "../../docker/json/responses.ts";
import type { Hijacked } from "../../client/api/containers.ts";
import { type Context, warnAll } from "../context.ts";
import { addSwitch, validatedBy } from "../options.ts";
import { checkTerminal } from "../terminal.ts";
import type { Streams } from "./flags/request.ts";
import { runSession } from "./session.ts";

export interface AttachFlags {
  readonly detachKeys?: string;
  readonly sigProxy?: boolean;
}

export interface Attachment extends AttachFlags {
  readonly id: string;
  readonly streams: Streams;
  readonly tty: boolean;
  readonly autoRemove: boolean;
  /** Whether to start the container once attached, so that no output is missed. */
  readonly starts: boolean;
  /** Cleans up after a Ctrl-C that arrives before signals are forwarded. */
  readonly undo?: () => Promise<void>;
}

export function addDetachKeys(command: Command): Command {
  const help = 'Key sequence that detaches and leaves the container running (default "ctrl-p,ctrl-q")';
  return command.option(
    "--detach-keys <string>",
    help,
    validatedBy((text) => DetachKeys.of(text)),
  );
}

export function addAttachFlags(command: Command): Command {
  return addSwitch(addDetachKeys(command), {
    flag: "--sig-proxy",
    help: "Forward signals to the process (default true)",
  });
}

export function addAttach(command: Command, context: Context): void {
  addAttachFlags(command)
    .argument("<container>")
    .option("--no-stdin", "Do not attach STDIN")
    .action(async (ref: string, flags: AttachFlags & { stdin: boolean }) => {
      const details = await (await context.containers()).inspect(ref);
      const hindrance = attachBlocker(details.State);
      if (hindrance !== undefined) throw preconditionError(`cannot attach to a ${hindrance}`);
      await attachAndWait(context, { ...flags, ...attachmentTo(details, flags), starts: false });
    });
}

function attachBlocker({ Paused, Restarting, Running }: ContainerDetails["State"]): string | undefined {
  if (!Running) return "stopped container, start it first";
  if (Paused) return "paused container, unpause it first";
  return Restarting ? "restarting container, wait until it is running" : undefined;
}

export function attachmentTo(
  { Config, HostConfig, Id }: ContainerDetails,
  { stdin }: { readonly stdin: boolean },
): Omit<Attachment, "starts"> {
  const streams = { stdin: stdin && Config.OpenStdin, stdout: true, stderr: true };
  return { id: Id, streams, tty: Config.Tty, autoRemove: HostConfig.AutoRemove };
}

export async function attachAndWait(context: Context, attachment: Attachment): Promise<void> {
  const { detachKeys, id, starts, streams, tty } = attachment;
  checkTerminal(context, { tty, stdin: streams.stdin });
  const containers = await context.containers();
  const { connection, exitCode } = await join(context, attachment).catch(async (error: unknown) => {
    if (context.signal.aborted) await attachment.undo?.();
    throw error;
  });
  if (attachment.sigProxy !== false && (starts || !tty))
    // Signaling an exited container fails, and its exit code is about to arrive.
    context.takeSignals((signal) => void containers.changeState(id, "kill", { signal }).catch(() => undefined));
  const outcome = await runSession(context, {
    connection,
    resize: (size) => containers.resize(id, size),
    tty,
    stdin: streams.stdin,
    detachKeys,
  });
  if (outcome === "ended") context.exit(await exitCode());
}

async function join(
  context: Context,
  { autoRemove, detachKeys, id, starts, streams }: Attachment,
): Promise<{ readonly connection: Hijacked; readonly exitCode: () => Promise<number> }> {
  const containers = await context.containers();
  const connection = await containers.attach(id, { detachKeys, ...streams });
  const end = starts ? "next-exit" : "not-running";
  const { exitCode } = await containers.wait(id, autoRemove ? "removed" : end);
  if (starts) warnAll(context, await containers.patient().start(id));
  context.signal.throwIfAborted();
  return { connection, exitCode };
}
