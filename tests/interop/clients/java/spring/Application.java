import java.time.Instant;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.vault.core.VaultTemplate;

/** Prints the property that Spring Cloud Vault has loaded, and then reads its entry for READ_SECONDS. */
@EnableAutoConfiguration
public class Application {
    public static void main(String[] args) throws InterruptedException {
        try (ConfigurableApplicationContext context = SpringApplication.run(Application.class, args)) {
            System.out.println("password=" + context.getEnvironment().getProperty("password"));
            VaultTemplate vault = context.getBean(VaultTemplate.class);
            Instant end = Instant.now().plusSeconds(Long.parseLong(System.getenv("READ_SECONDS")));
            int reads = 0;
            do {
                Thread.sleep(500);
                vault.opsForVersionedKeyValue("secret").get("myapp").getRequiredData();
                reads++;
            } while (Instant.now().isBefore(end));
            System.out.println("all " + reads + " reads succeeded");
        }
    }
}
