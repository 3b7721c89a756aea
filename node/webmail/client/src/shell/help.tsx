// The list of the keyboard shortcuts that work in the current view.

import { areShortcutsOn, listShortcuts, t } from "../core";
import { Dialog, Kbd, showDialog, Switch } from "../ui";

export function showHelp(): void {
  const groups = [...listShortcuts()].sort(([, one], [, other]) => other.length - one.length);
  void showDialog((close) => (
    <Dialog
      title={t("Keyboard shortcuts")}
      size="large"
      onClose={() => close()}
      footer={<Switch class="help-switch" label={t("Use keyboard shortcuts")} checked={areShortcutsOn.value} onValue={(isOn) => (areShortcutsOn.value = isOn)} />}
    >
      <div class="help" tabIndex={0} role="group" aria-label={t("Keyboard shortcuts")} autofocus>
        {groups.map(([group, shortcuts]) => (
          <section>
            <h3>{group}</h3>
            <dl>
              {shortcuts.map(({ keys, label }) => (
                <div>
                  <dt>{label}</dt>
                  <dd>{[keys].flat().map((one, at) => <>{at > 0 && <span class="muted">/</span>}<Kbd keys={one} /></>)}</dd>
                </div>
              ))}
            </dl>
          </section>
        ))}
      </div>
    </Dialog>
  ));
}
