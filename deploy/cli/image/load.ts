// `tsswarm image load` and `import`: create images from archives.

import { type Stats, createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { basename } from "node:path";
import type { Command } from "commander";
import { SwarmError, errorText, hasErrno, invalid } from "../../../proto/base/errors.ts";
import { ImageProgress, type ImageUpload, type ImageUploadHeader } from "../../../proto/gen/local.ts";
import { CHUNK_BYTES, imageUpload } from "../../../proto/rpc/image-upload.ts";
import { demoImage } from "../../lab/demo-image.ts";
import { type Context, print } from "../context.ts";
import { addUnsupportedFlags, collect, validatedBy } from "../options.ts";
import { LayerScreen } from "./layer-screen.ts";
import { ONE_PLATFORM, checkPlatform } from "./platform.ts";

export function addLoad(command: Command, context: Context): void {
  const { signal } = context;
  command
    .description("Load an image from a tar archive or STDIN")
    .option("-i, --input <file>", "Read from tar archive file, instead of STDIN")
    .option("-q, --quiet", "Suppress the load output")
    .option("--demo", "Load the images that come with tsswarm (tsswarm/demo:1 and :2)")
    .action(async (options: { input?: string; quiet?: boolean; demo?: boolean }) => {
      if (options.demo === true && options.input !== undefined)
        throw invalid("--demo and --input cannot be used together");
      const file = options.demo === true ? demoImage() : options.input;
      if (file === undefined && context.stdin.isTTY === true) {
        throw invalid("requested load from stdin, but stdin is a terminal; specify a file with -i");
      }
      const local = await context.local();
      const shown = context.stdout.isTTY === true && options.quiet !== true ? options.input : undefined;
      await sendArchive(context, { file, header: { reference: "", changes: [], message: "" } }, (upload) => {
        const screen = new LayerScreen(context);
        const sent = shown === undefined ? upload : withUploadProgress(upload, { path: shown, screen });
        return showProgress(screen, local.loadImage(sent, { signal }), options.quiet === true);
      });
    });
  addUnsupportedFlags(command, { "--platform <string>": ONE_PLATFORM });
}

interface ImportFlags {
  readonly change?: readonly string[];
  readonly message: string;
  readonly platform?: string;
}

export function addImport(command: Command, context: Context): void {
  const { signal } = context;
  command
    .description("Import the contents from a tarball to create a filesystem image")
    .option("-c, --change <instruction>", "Apply Dockerfile instruction to the created image", collect)
    .option("-m, --message <text>", "Set commit message for imported image", "")
    .option("--platform <string>", "Set the platform of the image", validatedBy(checkPlatform))
    .argument("<file>", "A path, a URL, or '-' for STDIN")
    .argument("[name]", "REPOSITORY[:TAG]", "")
    .action(async (file: string, reference: string, options: ImportFlags) => {
      const { change: changes = [], message, platform = "" } = options;
      const header = { reference, changes, message, platform };
      if (/^https?:\/\//.test(file)) {
        print(context, await (await context.system()).importImage(file, header));
        return;
      }
      const local = await context.local();
      await sendArchive(context, { file: file === "-" ? undefined : file, header }, (upload) =>
        showProgress(new LayerScreen(context), local.importImage(upload, { signal }), false),
      );
    });
}

/** Checks the file first, so that a problem with it is not reported as a daemon error. */
async function sendArchive(
  context: Context,
  source: Parameters<typeof uploadParts>[1],
  send: (upload: AsyncIterable<ImageUpload>) => Promise<void>,
): Promise<void> {
  const once = (): Promise<void> => send(uploadParts(context, source));
  // A pipe cannot be read again.
  const isRepeatable = source.file !== undefined && (await statArchive(source.file)).isFile();
  await (isRepeatable ? context.upload(once, { isForNode: true }) : once());
}

async function* uploadParts(
  context: Context,
  source: {
    readonly file: string | undefined;
    readonly header: ImageUploadHeader;
  },
): AsyncGenerator<ImageUpload> {
  const input =
    source.file === undefined ? context.stdin : createReadStream(source.file, { highWaterMark: CHUNK_BYTES });
  yield* imageUpload(source.header, input as AsyncIterable<Buffer>);
}

/** Displays upload progress, because the daemon reports nothing until an image is complete. */
async function* withUploadProgress(
  upload: AsyncIterable<ImageUpload>,
  { path, screen }: { readonly path: string; readonly screen: LayerScreen },
): AsyncGenerator<ImageUpload> {
  const { size: totalBytes } = await stat(path);
  let doneBytes = 0;
  for await (const each of upload) {
    yield each;
    if (each.part?.$case !== "chunk") continue;
    doneBytes += each.part.value.length;
    screen.show(ImageProgress.create({ layer: basename(path), status: "Loading", doneBytes, totalBytes }));
  }
}

async function statArchive(path: string): Promise<Stats> {
  try {
    const stats = await stat(path);
    if (stats.isDirectory()) throw invalid(`${path} is a directory; a tar archive is needed`);
    return stats;
  } catch (error) {
    if (error instanceof SwarmError) throw error;
    const isMissing = hasErrno(error, "ENOENT");
    const why = isMissing ? "no such file or directory" : errorText(error);
    throw new SwarmError("NotFound", `open ${path}: ${why}`, { cause: error });
  }
}

/** With `quiet`, only the result is printed, as in Docker. */
async function showProgress(
  screen: LayerScreen,
  messages: AsyncIterable<ImageProgress>,
  quiet: boolean,
): Promise<void> {
  try {
    for await (const message of messages)
      if (message.status !== "" && (!quiet || message.imageId !== "")) screen.show(message);
  } finally {
    screen.end();
  }
}
