// Hints for Docker commands that tsswarm replaces with other commands.

const STACK = "Compose files are deployed as stacks: `tsswarm stack deploy -c compose.yml NAME`";
const BUILD = "`tsswarm build` takes the flags of `docker buildx build`, and `tsswarm builder` manages its cache";

/** Keyed by the Docker command. */
export const ALTERNATIVES: ReadonlyMap<string, string> = new Map([
  ["plugin", "Managed plugins are not supported. To run a volume plugin, see docs/guide/volume-plugins.md"],
  ["buildx", BUILD],
  ["compose", STACK],
]);
