// Helps compare the `service inspect` output of two CLI versions.

/** Removes the one field that 0.3.0 adds to each service, and leaves every other byte unchanged. */
export function withoutInForce(json: string): string {
  return json.replaceAll(/,\n +"InForce": \{[^{}]*\}/g, "");
}
