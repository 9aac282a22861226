// `tsswarm commit` and `tsswarm export`, which save a container's files as an image or an archive.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { saveArchive } from "../archive-file.ts";
import { type Context, print } from "../context.ts";
import { addSwitch, collect } from "../options.ts";

interface CommitFlags {
  readonly author?: string;
  readonly change?: readonly string[];
  readonly message?: string;
  readonly pause?: boolean;
}

export function addCommit(command: Command, context: Context): void {
  addSwitch(command, { flag: "-p, --pause", help: "Pause container during commit (default true)" })
    .argument("<container>")
    .argument("[REPOSITORY[:TAG]]")
    .option("-a, --author <string>", "Author")
    .option("-c, --change <list>", "Apply Dockerfile instruction to the created image", collect)
    .option("-m, --message <string>", "Commit message")
    .action(
      async (container: string, name: string | undefined, { author, change, message, pause = true }: CommitFlags) => {
        if (name?.includes("@") === true) throw invalid("refusing to create a tag with a digest reference");
        const [, repo = name, tag] = /^(.*):([^/]*)$/.exec(name ?? "") ?? [];
        const options = { repo, tag, author, changes: change, comment: message, pause };
        print(context, await (await context.containers()).commit(container, options));
      },
    );
}

export function addExport(command: Command, context: Context): void {
  command
    .argument("<container>")
    .option("-o, --output <string>", "Write to a file, instead of STDOUT")
    .action((ref: string, { output = "" }: { output?: string }) =>
      saveArchive(context, { path: output, doing: "export container" }, exported(context, ref)),
    );
}

async function* exported(context: Context, ref: string): AsyncGenerator<Uint8Array> {
  yield* await (await context.containers()).export(ref);
}
