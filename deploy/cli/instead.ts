// Docker's commands that are not here, and what does their work. Sentences only.

const STACK = "There are no stacks and no Compose files: `tsswarm service create` makes one service at a time";
const BUILD = "Images are built elsewhere: `tsswarm load` takes what `docker save` or an OCI tool wrote";

/** By the command that was typed. */
export const INSTEAD: ReadonlyMap<string, string> = new Map([
  ["build", BUILD],
  ["buildx", BUILD],
  ["stack", STACK],
  ["compose", STACK],
]);
