// The button that shows and hides the quoted history of a message.

import { Ellipsis } from "lucide";
import { t } from "../core";
import { Icon } from "../ui";

interface Props {
  isUnfolded: boolean;
  onToggle: (isUnfolded: boolean) => void;
}

export function HistoryButton({ isUnfolded, onToggle }: Props) {
  const label = isUnfolded ? t("Hide quoted text") : t("Show quoted text");
  return (
    <button type="button" class="history-button" aria-label={label} title={label} onClick={() => onToggle(!isUnfolded)}>
      <Icon icon={Ellipsis} />
    </button>
  );
}
