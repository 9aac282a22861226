// Docker's commands that are not here, and what does their work. Sentences only.

const STACK = "Compose files are deployed as stacks: `tsswarm stack deploy -c compose.yml NAME`";
const BUILD = "`tsswarm build` takes the flags of `docker buildx build`, and `tsswarm builder` manages its cache";

/** By the command that was typed. */
export const INSTEAD: ReadonlyMap<string, string> = new Map([
  ["buildx", BUILD],
  ["compose", STACK],
]);
