// Selecting a tab selects the tabs with the same label on the whole page. The theme has this
// feature only in later versions than Debian 12's.
/* eslint-env browser */
"use strict";

document.addEventListener("change", ({ target }) => {
  if (!target.matches(".tabbed-set > input")) return;
  const before = target.parentElement.getBoundingClientRect().top;
  for (const label of document.querySelectorAll(".tabbed-labels > label")) {
    if (label.textContent !== target.labels[0].textContent || label.control.checked) continue;
    label.control.checked = true;
    // The theme moves its underline on this event, which does not bubble up to this listener.
    label.control.dispatchEvent(new Event("change"));
  }
  // The tabs above have changed their height.
  window.scrollBy(0, target.parentElement.getBoundingClientRect().top - before);
});
