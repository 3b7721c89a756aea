//! Recognizes the name of a role, such as `Customer Service`, which names no person. Every firm has the same roles.

use sterna_gateway_message::search::comparable;

use super::display_name::{DEPARTMENTS, SERVICE_WORDS, TITLES, has_word};
use super::lookalike::ComparedName;

/// Words that make a name that of a role, in the form of [`comparable`].
pub(super) const ROLES: &str = "abteilung account accounting accounts administration administrator admissions assistance \
    atencion atendimento billing booking bookings buchhaltung care careers center centre client cliente clientes \
    clienti clients communications compliance contact customer customers department desk enquiries equipe equipo \
    finance help helpdesk hotline info information inquiries invoices kundenbetreuung kundendienst kundenservice \
    logistics marketing newsletter notifications office operations order orders payable payroll purchasing \
    receivable reception recruiting recruitment relations reply reservations resources ressources recursos \
    security service services servicio servizio shipping soporte suporte support system team vertrieb \
    отдел поддержка поддержки служба";
/// The same in scripts without spaces.
const UNSPACED_ROLES: &str = "客服 客户 客戶 服务 服務 支持 中心 团队 團隊 财务 財務 销售 銷售 人事 人力资源 市场 技术 行政 采购 \
    管理员 前台 サポート サービス 営業 窓口 事務局 고객";

/// Returns whether an account's name is that of a role. With the name of one of `domains`, it is no other firm's.
pub(super) fn is_role(name: &str, domains: &[ComparedName]) -> bool {
    let name = comparable(name).replace(" - ", ",");
    // A role may follow a person's name.
    let first = name.split(['(', ',', '|']).next().unwrap_or_default();
    let words: Vec<&str> =
        first.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let is_general =
        |word: &str| [DEPARTMENTS, SERVICE_WORDS, TITLES].iter().any(|list| has_word(list, word));
    let is_role = words.iter().any(|word| has_word(ROLES, word))
        || (words.len() > 1 && words.iter().copied().all(is_general))
        || UNSPACED_ROLES.split_whitespace().any(|role| first.contains(role));
    is_role && !words.iter().any(|word| domains.iter().any(|own| own.is_called(word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_are_no_people() {
        let domains = [ComparedName::new("example.org")];
        for name in
            ["Customer Service", "Human Resources", "Sales Manager", "Service Client", "No Reply", "客户服务"]
        {
            assert!(is_role(name, &domains), "{name}");
        }
        for name in ["Ana Sales", "Sales, Ana", "Ann Miller (Support)", "Example Support", "王小明"] {
            assert!(!is_role(name, &domains), "{name}");
        }
    }
}
