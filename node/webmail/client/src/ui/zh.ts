// The Chinese texts of this folder.

export const zh: Record<string, string> = {
  "Cancel": "取消",
  "Clear search": "清除搜索",
  "Close": "关闭",
  "Dismiss": "关闭提示",
  "General": "常规",
  "Loading…": "正在加载…",
  "Menu": "菜单",
  "Search": "搜索",
  "Sidebar": "侧边栏",
  "There is nothing to undo.": "没有可撤销的操作。",
  "This could not be shown": "无法显示此内容",
  "Try again": "重试",
  "Undo": "撤销",
  "Undo the last action": "撤销上一步操作",
  "{sentence}.": "{sentence}。",
};
