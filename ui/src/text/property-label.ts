// The displayed names of properties.

/** Labels by property name. A test keeps this equal to the table in `rumormill_core::property`. */
export const PROPERTY_LABELS: ReadonlyMap<string, string> = new Map([
  ["committed_for_good", "one_entry_per_index"],
  ["down_is_silent", "inactive_while_down"],
  ["everyone_has_all", "eventual_delivery"],
  ["journals_differ", "state_machine_safety"],
]);

export function propertyLabel(name: string): string {
  return PROPERTY_LABELS.get(name) ?? name;
}
