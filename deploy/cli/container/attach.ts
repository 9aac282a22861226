// `tsswarm attach`, and being attached as `run` and `start` are: streams, signals, and the container's exit status as the command's.

import { json } from "node:stream/consumers";
import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { DetachKeys } from "../../docker/detach-keys.ts";
import type { Context } from "../context.ts";
import { type Hijacked, hijacked } from "../engine/hijacked.ts";
import { containerPath } from "../engine/query.ts";
import { addSwitch, readableBy } from "../options.ts";
import { checkTerminal } from "../terminal.ts";
import { type Details, detailsOf } from "./details.ts";
import type { Streams } from "./flags/request.ts";
import { hold } from "./session.ts";

export interface AttachFlags {
  readonly detachKeys?: string;
  readonly sigProxy?: boolean;
}

export interface Attachment extends AttachFlags {
  readonly id: string;
  readonly streams: Streams;
  readonly tty: boolean;
  readonly autoRemove: boolean;
  /** It is started once nothing of it can be missed. */
  readonly starts: boolean;
  /** For a ctrl-c that comes before the program can be given it. */
  readonly undo?: () => Promise<void>;
}

export function addDetachKeys(command: Command): Command {
  const help = 'Keys that leave the container running (default "ctrl-p,ctrl-q")';
  return command.option(
    "--detach-keys <string>",
    help,
    readableBy((text) => DetachKeys.of(text)),
  );
}

export function addAttachFlags(command: Command): Command {
  return addSwitch(addDetachKeys(command), {
    flag: "--sig-proxy",
    help: "Pass signals on to the process (default true)",
  });
}

export function addAttach(command: Command, context: Context): void {
  addAttachFlags(command)
    .argument("<container>")
    .option("--no-stdin", "Do not attach STDIN")
    .action(async (ref: string, flags: AttachFlags & { stdin: boolean }) => {
      const details = await detailsOf(context, ref);
      const hindrance = hindranceOf(details.State);
      if (hindrance !== undefined) throw new SwarmError("FailedPrecondition", `cannot attach to a ${hindrance}`);
      await attend(context, { ...flags, ...attachmentTo(details, flags), starts: false });
    });
}

function hindranceOf({ Paused, Restarting, Running }: Details["State"]): string | undefined {
  if (!Running) return "stopped container, start it first";
  if (Paused) return "paused container, unpause it first";
  return Restarting ? "restarting container, wait until it is running" : undefined;
}

export function attachmentTo(
  { Config, HostConfig, Id }: Details,
  { stdin }: { readonly stdin: boolean },
): Omit<Attachment, "starts"> {
  const streams = { stdin: stdin && Config.OpenStdin, stdout: true, stderr: true };
  return { id: Id, streams, tty: Config.Tty, autoRemove: HostConfig.AutoRemove };
}

export async function attend(context: Context, attachment: Attachment): Promise<void> {
  const { detachKeys, starts, streams, tty } = attachment;
  checkTerminal(context, { tty, stdin: streams.stdin });
  const engine = await context.engine();
  const path = containerPath(attachment.id);
  const { connection, exit } = await join(context, attachment).catch(async (error: unknown) => {
    if (context.signal.aborted) await attachment.undo?.();
    throw error;
  });
  if (attachment.sigProxy !== false && (starts || !tty))
    // One that has ended takes no signal, and its end is on its way here.
    context.takeSignals(
      (signal) => void engine.call(`POST ${path}/kill`, { query: { signal } }).catch(() => undefined),
    );
  if ((await hold(context, { connection, path, tty, stdin: streams.stdin, detachKeys })) === "ended")
    context.exit(await exitStatusOf(exit));
}

async function join(
  context: Context,
  { autoRemove, detachKeys, id, starts, streams }: Attachment,
): Promise<{ readonly connection: Hijacked; readonly exit: AsyncIterable<Buffer> }> {
  const engine = await context.engine();
  const path = containerPath(id);
  const query = { stream: true, detachKeys, ...streams };
  const connection = hijacked(await engine.hijack(`POST ${path}/attach`, { query }));
  const end = starts ? "next-exit" : "not-running";
  const exit = await engine.stream(`POST ${path}/wait`, { query: { condition: autoRemove ? "removed" : end } });
  if (starts) await engine.patient().call(`POST ${path}/start`);
  context.signal.throwIfAborted();
  return { connection, exit };
}

/** Of the answer to POST /containers/ID/wait. */
export async function exitStatusOf(answer: AsyncIterable<Buffer>): Promise<number> {
  const ended = (await json(answer)) as { StatusCode: number; Error?: { Message: string } | null };
  const message = ended.Error?.Message ?? "";
  if (message !== "") throw new SwarmError("FailedPrecondition", message, { details: { from: "daemon" } });
  return ended.StatusCode;
}
