// Docker's commands that are not here, and what does their work. Sentences only.

const STACK = "Compose files are deployed as stacks: `tsswarm stack deploy -c compose.yml NAME`";
const BUILD = "Images are built elsewhere: `tsswarm load` takes what `docker save` or an OCI tool wrote";

/** By the command that was typed. */
export const INSTEAD: ReadonlyMap<string, string> = new Map([
  ["build", BUILD],
  ["buildx", BUILD],
  ["compose", STACK],
]);
