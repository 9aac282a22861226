// Tests `tsswarm image` and its shortcuts: docker's tables and quiet output.

import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { Readable } from "node:stream";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Image, ImageProgress, ImageStep, type ImageUpload } from "../../../../../proto/gen/local.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";
import { Terminal } from "../../../../support/cli/terminal.ts";

const PROGRESS: readonly ImageProgress[] = [
  { status: "The image web:1 already exists, renaming the old one with ID sha256:1 to empty string" },
  { status: "Loaded image: web:1", imageId: "sha256:2" },
].map((message) => ImageProgress.create(message));

test("a quiet load still names what was loaded", async () => {
  const local = { loadImage: () => Readable.from(PROGRESS) };
  assert.equal((await runCommand(["load"], { local })).out, PROGRESS.map(({ status }) => `${status}\n`).join(""));
  assert.equal((await runCommand(["image", "load", "-q"], { local })).out, "Loaded image: web:1\n");
});

test("loading a file on a terminal shows progress", async () => {
  const file = fileURLToPath(import.meta.url);
  const stdout = new Terminal({ columns: 80, rows: 10 });
  const loadImage = async function* (upload: AsyncIterable<ImageUpload>): AsyncGenerator<ImageProgress> {
    let bytes = 0;
    for await (const { part } of upload) if (part?.$case === "chunk") bytes += part.value.length;
    assert.equal(bytes, statSync(file).size);
    yield* PROGRESS.slice(1);
  };
  assert.equal((await runCommand(["load", "-i", file], { local: { loadImage }, stdout })).err, "");
  const [progress = "", ...others] = stdout.text;
  assert.match(progress, /^image-cli\.test\.ts: Loading +([\d.]+kB)\/\1$/);
  assert.deepEqual(others, ["Loaded image: web:1", ""]);
});

const DAY = 86_400_000;
const DIGEST = `sha256:${"d".repeat(64)}`;
const images = [
  {
    id: `sha256:${"a".repeat(64)}`,
    tags: ["web:1", "reg.example:5000/web:1"],
    createdAtMs: 8 * DAY,
    sizeBytes: 1_984_181,
  },
  { id: `sha256:${"b".repeat(64)}`, repoDigests: [`db@${DIGEST}`], createdAtMs: 9 * DAY, labels: { tier: "db" } },
  { id: `sha256:${"c".repeat(64)}`, tags: ["db:2"], repoDigests: [`db@${DIGEST}`, `other@${DIGEST}`] },
].map((image) => Image.create(image));

const list = (...words: readonly string[]): Promise<CommandOutcome> =>
  runCommand(words, { local: { listImages: () => Promise.resolve({ images }) }, now: 10 * DAY });

test("images are listed as docker lists them", async () => {
  assert.equal(
    (await list("images")).out,
    `REPOSITORY             TAG       IMAGE ID       CREATED        SIZE
db                     <none>    bbbbbbbbbbbb   24 hours ago   0B
web                    1         aaaaaaaaaaaa   2 days ago     1.98MB
reg.example:5000/web   1         aaaaaaaaaaaa   2 days ago     1.98MB
db                     2         cccccccccccc   N/A            0B
`,
  );
  assert.equal((await list("images", "-aq", "db")).out, "bbbbbbbbbbbb\ncccccccccccc\n");
  assert.equal((await list("image", "ls", "--no-trunc", "-q", "-f", "label=tier")).out, `sha256:${"b".repeat(64)}\n`);
  assert.equal((await list("images", "--format", "{{.Tag}} {{.Digest}}", "db")).out, `<none> ${DIGEST}\n2 ${DIGEST}\n`);
  const [heading, first] = (await list("images", "--digests", "db:2")).out.split("\n");
  assert.match(heading ?? "", /^REPOSITORY +TAG +DIGEST +IMAGE ID +CREATED +SIZE$/);
  assert.match(first ?? "", new RegExp(`^db +2 +${DIGEST} +c{12} `));
  assert.equal((await list("images", "--format", "{{.CreatedAt}}", "web")).out, "1970-01-09 00:00:00 +0000 UTC\n");
});

test("listing with an invalid image name or filter gives a helpful message", async () => {
  const { code, err } = await list("images", "ls");
  assert.deepEqual([code, err], [0, 'No images found matching "ls": did you mean "tsswarm image ls"?\n']);
  assert.match((await list("images", "--filter", "size=1")).err, /invalid filter 'size'/);
  assert.match(
    (await list("images", "--tree")).err,
    /--tree is not supported: a node stores each image for only one platform/,
  );
});

test("shows an image's history, newest first", async () => {
  const steps = [
    {
      imageId: `sha256:${"a".repeat(64)}`,
      createdAtMs: 16_000 * DAY,
      createdBy: `RUN\t${"x".repeat(60)}`,
      sizeBytes: 1_234,
    },
    { createdBy: "ADD", comment: "buildkit" },
  ].map((step) => ImageStep.create(step));
  const stage = { local: { imageHistory: () => Promise.resolve({ steps }) }, now: 16_003 * DAY };
  assert.equal(
    (await runCommand(["history", "web:1"], stage)).out,
    `IMAGE          CREATED      CREATED BY                                      SIZE      COMMENT
aaaaaaaaaaaa   3 days ago   RUN ${"x".repeat(40)}…   1.23kB    
<missing>                   ADD                                             0B        buildkit
`.replace("1.23kB    \n", "1.23kB\n"),
  );
  const plain = (await runCommand(["image", "history", "-H=false", "--no-trunc", "web:1"], stage)).out;
  assert.match(
    plain,
    /^IMAGE +CREATED AT +CREATED BY +SIZE +COMMENT\nsha256:a{64} +2013-10-22T00:00:00Z +RUN x{60} +1234\n/,
  );
  assert.equal((await runCommand(["history", "-q", "web:1"], stage)).out, "aaaaaaaaaaaa\n<missing>\n");
});

test("a missing image is an error, except in a forced removal", async () => {
  const missing = new SwarmError("NotFound", "No such image: x", { details: { from: "daemon" } });
  const local = { removeImage: () => Promise.reject(missing) };
  const err = "Error response from daemon: No such image: x\n";
  assert.deepEqual(await runCommand(["rmi", "x"], { local }), { out: "", err, code: 1 });
  assert.deepEqual(await runCommand(["rmi", "-f", "x"], { local }), { out: "", err, code: 0 });
});

test("help lists all aliases of a subcommand", async () => {
  const { helpText } = await import("../../../../../deploy/cli/help.ts");
  const { TOP_LEVEL_COMMANDS, createProgram } = await import("../../../../../deploy/cli/program.ts");
  const program = createProgram();
  const rmi = program.commands.find((each) => each.name() === "rmi") ?? assert.fail("there is an rmi");
  (await TOP_LEVEL_COMMANDS.find(({ name }) => name === "rmi")?.load())?.(rmi, {} as never);
  assert.match(helpText(rmi, 80), /Aliases:\n {2}tsswarm image rm, tsswarm image remove, tsswarm rmi\n/);
});
