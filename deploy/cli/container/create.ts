// `tsswarm create`: creates a container without starting it, and pulls its image if necessary.

import { rm, writeFile } from "node:fs/promises";
import type { Command } from "commander";
import { errorText, hasErrno, hasReason, invalid } from "../../../proto/base/errors.ts";
import { type Context, inform, print, warnAll } from "../context.ts";
import { pullImage } from "../image/pull.ts";
import { parseImageArgument } from "../image/transfer.ts";
import { type CreateFlags, type CreateArguments, addCreateFlags, createRequest } from "./flags/request.ts";

export function addCreate(command: Command, context: Context): void {
  addCreateFlags(command).action(async (image: string, words: readonly string[], flags: CreateFlags) =>
    print(context, await createContainer(context, { image, words, flags })),
  );
}

/** Returns the container's ID. */
export async function createContainer(context: Context, wanted: CreateArguments): Promise<string> {
  const { cidfile = "" } = wanted.flags;
  if (cidfile === "") return create(context, wanted);
  await writeFile(cidfile, "", { flag: "wx" }).catch((error: unknown) => {
    throw invalid(
      hasErrno(error, "EEXIST")
        ? `container ID file found, make sure the other container isn't running or delete ${cidfile}`
        : `failed to create the container ID file: ${errorText(error)}`,
    );
  });
  try {
    const id = await create(context, wanted);
    await writeFile(cidfile, id);
    return id;
  } catch (error) {
    await rm(cidfile, { force: true });
    throw error;
  }
}

async function create(context: Context, wanted: CreateArguments): Promise<string> {
  const { flags, image } = wanted;
  const body = createRequest(context, wanted);
  const containers = (await context.containers()).patient();
  context.signal.throwIfAborted();
  const request = (): ReturnType<typeof containers.create> =>
    containers.create(body, { name: flags.name, platform: flags.platform });
  if (flags.pull === "always") await pull(context, wanted);
  const { Id, Warnings } = await request().catch(async (error: unknown) => {
    if (flags.pull !== "missing" || !hasReason(error, "no-such-image")) throw error;
    const name = /[:@][^/]*$/.test(image) ? image : `${image}:latest`;
    if (flags.quiet !== true) inform(context, `Unable to find image '${name}' locally`);
    await pull(context, wanted);
    return request();
  });
  warnAll(context, Warnings ?? []);
  return Id;
}

/** Progress goes to stderr, because stdout carries the container's output. */
async function pull(context: Context, { flags, image }: CreateArguments): Promise<void> {
  const { domain } = parseImageArgument(context, image, { ...flags, quiet: true });
  await pullImage({ ...context, stdout: context.stderr }, { text: image, domain }, flags);
}
