// Validates a volume's driver and its options. Any driver other than "local" is a plugin on the node.

import { invalid } from "../../base/errors.ts";
import { VOLUME_DRIVER, volumeMount } from "./volume.ts";

export const PLUGIN_GUIDE = "see docs/guide/volume-plugins.md";
export const NO_MANAGED_PLUGINS: string = `managed plugins are not supported: run a volume plugin as a global service or on the host instead (${PLUGIN_GUIDE})`;
/** Per node. */
export const PLUGINS_MAX = 32;

const NAME = /^[a-zA-Z0-9][\w.-]{0,63}$/;
const OPTIONS_MAX = 64;
const OPTION_LENGTH_MAX = 16_384;

/** Empty means local. */
export function isPlugin(driver: string): boolean {
  return driver !== "" && driver !== VOLUME_DRIVER;
}

export function isPluginName(name: string): boolean {
  return isPlugin(name) && NAME.test(name);
}

/** Throws InvalidArgument for a name that no plugin can have. */
export function checkVolumeDriver(driver: string): void {
  if (!isPlugin(driver) || NAME.test(driver)) return;
  const problem = /[/:]/.test(driver) ? NO_MANAGED_PLUGINS : "use the name of the plugin's socket, without .sock";
  throw invalid(`invalid volume driver ${JSON.stringify(driver.slice(0, 200))}: ${problem}`);
}

/** Throws InvalidArgument. Only a plugin knows which options it accepts. */
export function checkDriverOptions(driver: string, options: Readonly<Record<string, string>>): void {
  if (!isPlugin(driver)) return void volumeMount(options);
  const lengths = Object.entries(options).map(([key, value]) => key.length + value.length);
  if (lengths.length > OPTIONS_MAX || lengths.some((length) => length > OPTION_LENGTH_MAX))
    throw invalid(
      `a plugin's volume can have at most ${OPTIONS_MAX} options of up to ${OPTION_LENGTH_MAX} characters each`,
    );
}
